"""The pages have no command that the suite leaves untested."""
import pytest
from page import commands_run, read_page
from tiers import BackupSteps, BucketSteps, TieringSteps


@pytest.mark.parametrize("page", [TieringSteps.page, BackupSteps.page, BucketSteps.page], ids=lambda page: page.name)
@pytest.mark.after_all
def test_every_command_was_run(page):
    assert [(heading, command) for heading, commands in read_page(page).items() for index, command in enumerate(commands)
            if (heading, index) not in commands_run] == []
