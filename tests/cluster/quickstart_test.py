"""Run deploy/quickstart as a new user does: a full run, bad arguments, and a system without apt."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ.get("BUILD", ROOT / "build"))


def quickstart(*args, **env):
    command = [ROOT / "deploy/quickstart", *args]
    return subprocess.run(command, env=os.environ | env, capture_output=True, text=True, check=False)


class Quickstart(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_loses_nothing_and_keeps_client_logs_off_the_terminal(self):
        result = quickstart("--rounds", os.environ.get("ROUNDS", "3"))
        print(result.stdout, flush=True)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        self.assertTrue(result.stdout.endswith("lost           0\nduplicated     0\nreordered      0\n"))
        self.assertIn("rdkafka#", (BUILD / "quickstart-client.log").read_text())

    def test_without_apt_names_exactly_what_is_missing(self):
        # One folder serves as PATH and as pkg-config's search path.
        for program in ("bash", "c++", "cat", "cc", "dirname", "meson", "pkg-config", "protoc-c", "python3"):
            (self.dir / program).symlink_to(shutil.which(program))
        search_path = subprocess.check_output(["pkg-config", "--variable=pc_path", "pkg-config"], text=True)
        for folder in search_path.strip().split(":"):
            for file in Path(folder).glob("*.pc"):
                if file.exists() and file.stem not in ("jansson", "rdkafka"):
                    shutil.copy(file, self.dir)
        result = quickstart(PATH=str(self.dir), PKG_CONFIG_LIBDIR=str(self.dir), PKG_CONFIG_PATH="", CC="cc", CXX="c++")
        self.assertEqual(result.returncode, 2, result.stderr)
        named = [line.strip() for line in result.stderr.splitlines() if line.startswith("  ")]
        self.assertEqual(named, ["ninja", "jansson", "librdkafka"])

    def test_bad_arguments_are_reported_before_the_build(self):
        for args in (["--rounds", "many"], ["--rounds", "-1"], ["--file", self.dir / "absent"]):
            result = quickstart(*args, BUILD=str(self.dir / "build"))
            self.assertEqual(result.returncode, 2)
            self.assertIn(args[0], result.stderr.splitlines()[-1])
            self.assertEqual(list(self.dir.iterdir()), [])


if __name__ == "__main__":
    unittest.main()
