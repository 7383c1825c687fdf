"""The page has no command that the suite leaves untested."""
import pytest
from landing import LANDING_PARTS, PART
from manual import Steps
from page import commands_run, read_page
from pairs import StandbySteps

IN_TURN = ["Roll back to Kafka", "One team at a time"] if PART in LANDING_PARTS else []  # sections whose tests are in tests/costly.txt


@pytest.mark.after_all
@pytest.mark.parametrize("page", [Steps.page, StandbySteps.page], ids=lambda page: page.stem)
def test_every_command_of_the_page_was_run(page):
    assert [(heading, command) for heading, commands in read_page(page).items() for index, command in enumerate(commands)
            if (heading, index) not in commands_run and heading not in IN_TURN] == []
