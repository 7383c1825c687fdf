"""The pages have no command that the suite leaves untested."""
import re

import pytest
from page import RECOVERY_PAGES, commands_run, read_page


@pytest.mark.parametrize("page", RECOVERY_PAGES, ids=lambda page: page.name)
@pytest.mark.after_all
def test_every_command_of_the_page_was_run(page):
    assert set(re.findall(r"^ *```(\w+)", page.read_text(), re.MULTILINE)) == {"sh"}
    assert [(heading, command) for heading, commands in read_page(page).items() for index, command in enumerate(commands)
            if (heading, index) not in commands_run] == []
