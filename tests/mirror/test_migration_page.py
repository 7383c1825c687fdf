"""The page has no command that the suite leaves untested."""
import pytest
from manual import Steps
from page import commands_run, read_page
from pairs import StandbySteps


@pytest.mark.after_all
@pytest.mark.parametrize("page", [Steps.page, StandbySteps.page], ids=lambda page: page.stem)
def test_every_command_of_the_page_was_run(page):
    assert [(heading, command) for heading, commands in read_page(page).items() for index, command in enumerate(commands)
            if (heading, index) not in commands_run] == []
