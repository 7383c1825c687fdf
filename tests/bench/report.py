"""Turns results into Markdown tables and plots."""
import json
from statistics import median

import plots
from scenarios import GROUPS, MANUAL, RSS, SCENARIOS

BEGIN, END = "<!-- begin benchmark results -->", "<!-- end benchmark results -->"
SECTIONS = {"long": "One shared disk, long rounds", "volumes": "A cloud volume for each broker"}
COLUMNS = {"kvorum": "Kvorum", "kafka": "Kafka", "kafka-flush": "Kafka with `flush.messages=1`"}


def number(value):
    return f"{float(f'{value:.3g}'):,.0f}" if value >= 100 else f"{value:.3g}"


def values(result, metric):
    """Each contestant's figures by round. One that failed has none."""
    return {name: [sample[metric] for sample in samples] for name, samples in result["samples"].items()
            if samples and metric in samples[0] and name not in result["failures"]}


def ratio(figures, other):
    if "kvorum" not in figures:
        return None
    base = median(figures.get(other, [0]))
    return median(figures["kvorum"]) / base if base else None


def cell(figures, name):
    if name not in figures:
        return ""
    found = figures[name]
    text = number(median(found)) + (f" [{number(min(found))}–{number(max(found))}]" if len(found) > 1 else "")
    if name != "kvorum" and (times := ratio(figures, name)) is not None:
        text += f" **{number(times)}×**"
    return text


def table(heading, entries):
    """Entries are (title, row, figures)."""
    names = list(dict.fromkeys(name for _, _, figures in entries for name in figures))
    lines = [["scenario", "unit", *names], ["---"] * (2 + len(names))]
    lines += [[title, row.unit, *(cell(figures, name) for name in names)] for title, row, figures in entries]
    return f"### {heading}\n\n" + "".join(f"| {' | '.join(line)} |\n" for line in lines)


def conditions(context):
    sizes = context["sizes"]
    text = (f"Commit {context['commit']}, {context['date']}, {context['machine']}. Rounds: {sizes['rounds']}, each at "
            f"most {sizes['seconds']:g} s or {sizes['bytes'] // 10**6} MB.")
    text += f" Long, steady or on cloud volumes: {sizes['sustained_rounds']} of {sizes['sustained_seconds']:g} s."
    if sizes.get("steady_load", 1) != 1:
        text += f" Steady rates are scaled by {sizes['steady_load']:g}."
    if warm := context.get("warm_up"):
        text += f" Kafka's rate was {'steady' if warm['steady'] else '**not yet steady**'} after {warm['seconds']:.0f} s of warm-up."
    return text + " **Tiny sizes: these figures only test the benchmark.**" * context["tiny"] + "\n"


def tables(results):
    runs = {}
    for name, result in results.items():
        runs.setdefault(conditions(result["context"]), []).append(f"`{name}`")
    parts = [f"- {', '.join(names)}: {text}" if len(runs) > 1 else text for text, names in runs.items()]
    parts.append("Cells show the median, the range and, in bold, Kvorum's median divided by that contestant's.\n")
    memory = []
    for group, heading in GROUPS.items():
        done = [s for s in SCENARIOS if s.group == group and s.name in results]
        if done:
            parts.append(table(heading, [("" if i else s.title, row, values(results[s.name], row.metric))
                                         for s in done for i, row in enumerate(s.rows)]))
        peaks = {}
        for scenario in done:
            for name, found in values(results[scenario.name], RSS.metric).items():
                peaks[name] = [max(found + peaks.get(name, []))]
        if peaks and group != "isolation":
            memory.append((heading, RSS, peaks))
    if memory:
        parts.append(table("Peak RSS of the largest broker", memory))
    parts += [f"Kafka's rate was **not yet steady** on the workload of `{name}`.\n" for name, result in results.items()
              if result.get("rehearsal") and not result["rehearsal"]["steady"]]
    parts += [f"**Failed:** {name}, {who}: {why}\n" for name, result in results.items()
              for who, why in result["failures"].items()]
    return "\n".join(parts)


def draw(results):
    """Yields (name, SVG) for each plot that has data."""
    for group, heading in GROUPS.items():
        panels = [(s.title, row.unit + ", lower is better" * row.lower_is_better, figures)
                  for s in SCENARIOS if s.group == group and s.name in results for row in s.rows[:1]
                  if (figures := values(results[s.name], row.metric))]
        if panels:
            yield group, plots.bars(heading, panels, number)
    for axis in ("partitions", "clients"):
        points = {int(name.split("-")[1]): figures for name, result in results.items()
                  if name.startswith(axis + "-") and (figures := values(result, "rate"))}
        if len(points) > 1:
            yield axis, plots.lines(f"Records per second by number of {axis}", points, number)


def write_data(results, directory, wanted=None):
    """Writes the JSON and the plots, and returns the names of the plots."""
    directory.mkdir(exist_ok=True)
    (directory / "results.json").write_text(json.dumps(results, indent=1) + "\n")
    plotted = {name: svg for name, svg in draw(results) if wanted is None or name in wanted}
    for name, svg in plotted.items():
        (directory / f"{name}.svg").write_text(svg)
    return list(plotted)


def images(names, link):
    return "".join(f"\n![{GROUPS.get(name, 'Growth with ' + name)}]({link}{name}.svg)\n" for name in names)


def summary(results):
    """One table of medians: the rows of MANUAL that were measured."""
    scenarios, lines, last, previous = {s.name: s for s in SCENARIOS}, [], None, None
    for name, metric in MANUAL:
        if name not in results:
            continue
        scenario, figures = scenarios[name], values(results[name], metric)
        row = next(row for row in [*scenario.rows, RSS] if row.metric == metric)
        if (section := SECTIONS.get(scenario.group, "One shared disk, short rounds")) != last:
            last = section
            lines.append([f"**{section}**", "", *[""] * len(COLUMNS)])
        lines.append([scenario.title if name != previous else "", row.unit + " (lower is better)" * row.lower_is_better,
                      *(number(median(figures[who])) if who in figures else "" for who in COLUMNS)])
        previous = name
    head = [["Scenario", "Unit", *COLUMNS.values()], ["---", "---", *["--:"] * len(COLUMNS)]]
    return "".join(f"| {' | '.join(line)} |\n" for line in head + lines)


def write(results, directory):
    (directory / "report.md").write_text(tables(results) + images(write_data(results, directory), ""))


def write_page(results, page):
    """Replaces the text between the markers, or appends it. The data goes into a folder named like the page."""
    before, _, rest = (page.read_text() if page.exists() else "").partition(BEGIN)
    after = rest.split(END, 1)[-1] or "\n"
    plotted = write_data(results, page.with_suffix(""), ("volumes", "table"))
    context = list(results.values())[-1]["context"]
    text = f"{summary(results)}\nMeasured on {context['machine']}.\n{images(plotted, page.stem + '/')}"
    page.write_text(f"{before}{BEGIN}\n{text}{END}{after}")
