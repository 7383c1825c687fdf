"""Static checks of the page's source."""
import shutil
import subprocess

import pytest
from needs import need, need_node
from programs import BUILD, ROOT

pytestmark = pytest.mark.xdist_group(__name__)

TOOLS = BUILD / "console/node"
SOURCE = ROOT / "broker/http/console"


@pytest.fixture(autouse=True)
def packages():
    need_node()
    need('use_node; npm_packages tests/console "$BUILD/console/node"')


def check(tool, *words):
    result = subprocess.run([TOOLS / "node_modules/.bin" / tool, *words], cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def test_eslint():
    config = shutil.copy(ROOT / "tests/console/eslint.config.js", TOOLS)  # beside the packages that it imports
    check("eslint", "--config", config, "--max-warnings=0", SOURCE, "tests/console")


def test_types():
    check("tsc", "--project", SOURCE / "jsconfig.json")
