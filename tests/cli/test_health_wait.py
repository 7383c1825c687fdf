"""health --wait fails only when its time is over."""
import subprocess

import pytest


@pytest.mark.parametrize("first", [1, 2])
def test_a_relapse_does_not_end_the_wait(new_shell, tmp_path, first):
    """From the command's first or second connection on, five are refused."""
    sh = new_shell(1)
    node, trace = sh.cluster.broker(1), tmp_path / "trace"
    sh.out("kvorum health --wait --timeout 60s")
    done = subprocess.run(["strace", "-f", "-o", trace, "-e", "trace=connect", "-e", f"inject=connect:error=ECONNREFUSED:when={first}..{first + 4}",
                           node.binary, "health", "--wait", "--timeout", "60s", "-b", f"127.0.0.1:{node.port}"],
                          capture_output=True, text=True, timeout=120, check=False)
    assert (done.returncode, done.stdout) == (0, "healthy\n"), done.stderr
    assert "INJECTED" in trace.read_text()
