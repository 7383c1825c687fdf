"""The page has no command that the suite leaves untested."""
import pytest
from manual import Steps
from page import commands_run, read_page


@pytest.mark.after_all
def test_every_command_of_the_page_was_run():
    assert [(heading, command) for heading, commands in read_page(Steps.page).items() for index, command in enumerate(commands)
            if (heading, index) not in commands_run] == []
