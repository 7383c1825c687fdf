"""The page has no command that the suite leaves untested. conftest.py runs this last, and only with the whole suite."""
import re

from page import PAGE, commands_run, read_page


def test_every_command_of_the_page_was_run():
    assert set(re.findall(r"^ *```(\w+)", PAGE.read_text(), re.MULTILINE)) == {"sh"}
    assert [(heading, command) for heading, commands in read_page().items() for index, command in enumerate(commands)
            if (heading, index) not in commands_run] == []
