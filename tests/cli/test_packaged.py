"""Commands that are given no settings read those of the packaged service, and say so."""
import os
import subprocess
from pathlib import Path

from programs import UNSHARE


def test_commands_read_the_packaged_configuration(new_shell, tmp_path):
    node = new_shell(1).cluster.broker(1)
    packaged, variables = tmp_path / "etc/kvorum/server.properties", tmp_path / "etc/default/kvorum"
    for path in packaged, variables:
        path.parent.mkdir(parents=True)
    (tmp_path / "etc/hosts").write_text("127.0.0.1 localhost\n")
    settings = Path(node.config).read_text()

    def kvorum(*words, code=0):
        env = {name: value for name, value in os.environ.items() if not name.startswith(("KAFKA_", "KVORUM_"))}
        done = subprocess.run([*UNSHARE, "--mount", "sh", "-ec", 'mount --bind etc /etc; exec "$@"', "-", node.binary, *words],
                              cwd=tmp_path, env=env, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    packaged.write_text(settings + "num.partitions=many\n")
    assert "/etc/kvorum/server.properties:" in kvorum("server", "--check-config", code=2)
    assert "read no configuration file" in kvorum("server", "--check-config", "--node-id", "7")

    variables.write_text('# overrides\nKAFKA_NUM_PARTITIONS=few\nKAFKA_NUM_PARTITIONS="3"\n')
    both = "read /etc/kvorum/server.properties and /etc/default/kvorum"
    text = kvorum("server", "--check-config")
    assert f"data in {node.dir}" in text and both in text, text
    text = kvorum("health", "--local")
    assert "healthy: node 1" in text and both in text, text
    assert kvorum("health", "--local", "--quiet") == ""
    node.kill()
    text = kvorum("quorum", "recover", "--dry-run", code=1)  # it needs no recovery
    assert both in text, text

    packaged.unlink()
    assert "read no configuration file" in kvorum("server", "--check-config")
