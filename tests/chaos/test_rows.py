"""Runs the rows of the fault matrix, and checks the disks after each."""
import pytest
import rows_disk
import rows_network
import rows_process
import rows_state
from plugin.selection import PART, TURN, layouts_for

ROWS = rows_process.rows.all | rows_network.rows.all | rows_disk.rows.all | rows_state.rows.all
SHORT_RUN = {6: 1, 20: 1, 25: 1, 39: 2}  # the rows that run by default, and their rounds
SMOKE = (6, 25)
TIMED = (1, 2, 3, 12, 16, 20)  # these rows have limits in milliseconds
OTHER_BUILD, SOAK = 53, 54


def marks(number, option):
    unlimited = number == SOAK or option.long or option.times
    return ([pytest.mark.named(number)] + [pytest.mark.smoke] * (number in SMOKE) + [pytest.mark.alone] * (number in TIMED) +
            [pytest.mark.timeout(0)] * bool(unlimited) + [pytest.mark.long] * (number in (OTHER_BUILD, SOAK) and not option.soak))


def pytest_generate_tests(metafunc):
    option = metafunc.config.option
    numbers = ROWS if option.all or option.names or PART else [SOAK] if option.soak else SHORT_RUN
    metafunc.parametrize("row, layout", [
        pytest.param(ROWS[n], layout, id=f"{n}-{ROWS[n]['play'].__name__}-{layout}", marks=marks(n, option))
        for n in sorted(numbers, key=lambda n: (n != SOAK, n))  # the longest starts first
        for layout in layouts_for(metafunc.config, str(n), ROWS[n]["layouts"], 0 if PART and n in SMOKE else TURN)])


def test_row(bench, row, pytestconfig, note, record_property):
    option, number = pytestconfig.option, row["number"]
    record_property("row", str(number))
    record_property("title", row["title"])
    in_full = option.all or option.names or option.soak
    times = option.times or (row["long"] if option.long else row["times"] if in_full else SHORT_RUN.get(number, min(row["times"], 2)))
    if option.librdkafka == "newest" or (option.librdkafka is None and number == SOAK):
        bench.use_newest_librdkafka()
    bench.figures.update(times=times, client_settings=bench.settings_used)
    note(f"{row['title']}, {times} times: {row['play'](bench, times)}")
    for settings in sorted({str(used) for used in bench.settings_used if used}):
        note(f"client settings: {settings}")
    if row["exempt"]:
        note(f"exempt from lost = reordered = 0: {row['exempt']}")
    else:
        bench.check_disks()
