"""Commands that are given no settings read those of the packaged service, and say so."""
import os
import subprocess
from pathlib import Path

from programs import ROOT, UNSHARE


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
    text = kvorum("quorum", "recover", "--dry-run", code=1)  # the cluster needs no recovery
    assert both in text, text

    packaged.unlink()
    assert "read no configuration file" in kvorum("server", "--check-config")


def test_a_container_finds_its_own_broker_and_settings(bench, tmp_path):
    """The test runs in its own network namespace, where nothing listens on 9092."""
    (tmp_path / "etc/kvorum").mkdir(parents=True)
    (tmp_path / "etc/hosts").write_text("127.0.0.1 localhost\n")
    (tmp_path / "etc/kvorum/server.properties").write_text(
        f"node.id=2\nlisteners=EXTERNAL://:9094,INTERNAL://:29092\nadvertised.listeners=EXTERNAL://localhost:9094,INTERNAL://localhost:29092\n"
        f"inter.broker.listener.name=INTERNAL\nlog.dirs={tmp_path}/data\n")
    script = """mount --bind etc /etc; ip link set lo up; kvorum=$1
        "$kvorum" server 2>log &
        "$kvorum" health --wait --timeout 60s; "$kvorum" topic create t --timeout 60s; "$kvorum" status --timeout 60s
        kill $!; wait $!
        "$kvorum" quorum recover --dry-run || :
        "$kvorum" server --cluster-id 4L6g3nShT-eMCtK--X86sw || :"""
    done = subprocess.run([*UNSHARE, "--mount", "--net", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", script, "-", bench.binary], cwd=tmp_path,
                          env={"PATH": os.environ["PATH"] + ":/usr/sbin", "KVORUM_CONTAINER": "1"}, capture_output=True, text=True, timeout=200, check=False)
    text = done.stdout + done.stderr
    assert done.returncode == 0 and "HEALTHY" in text and "node.id is 1" not in text, text
    assert "belongs to cluster" in text and "docker compose up -V" in text, text


def test_an_applications_variables_redirect_no_command(bench):
    done = subprocess.run([*UNSHARE, "--net", "sh", "-ec", 'ip link set lo up; "$1" topic ls', "-", bench.binary],
                          env={"PATH": os.environ["PATH"] + ":/usr/sbin", "KAFKA_PORT": "29092"}, capture_output=True, text=True, timeout=60, check=False)
    assert "localhost:9092" in done.stderr and "29092" not in done.stderr, done


def test_the_package_accepts_an_existing_user(tmp_path):
    (tmp_path / "etc/kvorum").mkdir(parents=True)
    for name, line in ("passwd", "kvorum:x:10001:10001::/:/bin/false"), ("group", "kvorum:x:10001:"):
        (tmp_path / "etc" / name).write_text(f"{line}\n")
    script = f"mount --bind etc /etc; sh {ROOT}/deploy/debian/postinst configure 0.8.0"
    subprocess.run([*UNSHARE, "--mount", "sh", "-ec", script], cwd=tmp_path, env={"PATH": "/usr/sbin:/usr/bin"}, timeout=60, check=True)
