"""The bucket alone: the back end's contract on real S3 servers, and how a bucket that does not work is reported."""
import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import disk
import pytest
import s3
from admin_command import Admin
from brokers import Cluster
from load import wait_until
from programs import BUILD, KVORUM

NAME, SECRET = "rsm.config.storage.s3.bucket.name", "rsm.config.storage.aws.secret.access.key"


@pytest.fixture(scope="module", params=os.environ.get("KVORUM_S3_SERVERS", "minio").split())
def s3_server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[s3.Server]:
    with s3.Server(request.param, tmp_path_factory.mktemp("s3")) as server:
        yield server


@contextlib.contextmanager
def one_broker(settings: dict[str, str]) -> Iterator[Cluster]:
    cluster = Cluster(KVORUM, 1, settings)
    try:
        yield cluster
    finally:
        cluster.remove()


def check_config(settings: dict[str, str]) -> tuple[int, str]:
    with one_broker(settings) as cluster:
        done = subprocess.run([KVORUM, "server", "--config", cluster.brokers[0].config, "--check-config"], env={},
                              capture_output=True, text=True, timeout=120, check=False)
    return done.returncode, done.stdout + done.stderr


def wait_for_status(cluster: Cluster, text: str, shown: bool = True) -> str:
    admin = Admin(KVORUM, cluster.brokers)
    return wait_until(f"status {'shows' if shown else 'drops'} {text}", lambda: admin.run("status", code=None).stdout,
                      pause=0.2, accept=lambda out: "HEALTHY" in out and (text in " ".join(out.split())) == shown)


def test_the_back_end_keeps_its_contract(s3_server: s3.Server, tmp_path: Path) -> None:
    settings = "".join(f"{key}={value}\n" for key, value in s3_server.settings().items())
    done = subprocess.run([BUILD / "tests/unit/server/test_server_bucket"], cwd=tmp_path, capture_output=True, text=True,
                          env={"KVORUM_TEST_BUCKET": settings, "CK_TIMEOUT_MULTIPLIER": "4"}, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert len(s3_server.keys()) > 1000


def test_check_config_names_wrong_credentials_and_a_missing_bucket(s3_server: s3.Server) -> None:
    assert check_config(s3_server.settings())[0] == 0
    status, text = check_config(s3_server.settings() | {SECRET: "a-wrong-secret"})
    assert status == 2 and "rejects the credentials" in text and SECRET in text, text
    assert "a-wrong-secret" not in text and s3.ACCESS_KEY not in text
    status, text = check_config(s3_server.settings() | {NAME: "absent"})
    assert status == 2 and "the bucket absent does not exist" in text, text
    with s3_server.frozen():
        status, text = check_config(s3_server.settings() | {"kvorum.bucket.timeout.ms": "200"})
    assert status == 1 and "no progress" in text, text


def test_status_names_wrong_credentials(s3_server: s3.Server) -> None:
    with one_broker(s3_server.settings() | {SECRET: "a-wrong-secret"}) as cluster:
        cluster.start()
        shown = wait_for_status(cluster, "rejects the credentials")
        shown += Admin(KVORUM, cluster.brokers)("config", "get", "broker", "1")
        assert cluster.stop()
        shown += cluster.brokers[0].read_log()
    assert NAME in shown and "event=bucket_failing" in shown
    assert "a-wrong-secret" not in shown and s3.ACCESS_KEY not in shown


def test_a_missing_directory_is_reported_until_it_exists(tmp_path: Path) -> None:
    settings = {"kvorum.bucket.dir": str(tmp_path / "bucket")}
    status, text = check_config(settings)
    assert status == 2 and "does not exist" in text, text
    with one_broker(settings) as cluster:
        cluster.start()
        wait_for_status(cluster, "cannot use the bucket")
        (tmp_path / "bucket").mkdir()
        wait_for_status(cluster, "cannot use the bucket", shown=False)
    assert check_config(settings)[0] == 0


def test_a_thread_that_cannot_start_is_not_blamed_on_the_bucket(tmp_path: Path) -> None:
    shim = disk.Shim(str(BUILD / "tests/chaos/libshim.so"), str(tmp_path / "rules"))
    (tmp_path / "bucket").mkdir()
    with one_broker({"kvorum.bucket.dir": str(tmp_path / "bucket")}) as cluster:
        cluster.wrap = lambda _: shim.wrap()
        cluster.start()
        admin = Admin(KVORUM, cluster.brokers)
        wait_for_status(cluster, ": OK last backup")
        shim.arm(disk.THREAD, disk.EIO, times=disk.ALWAYS)
        done = admin.run("backup", "create", code=None, timeout="3s")  # a backup needs the first thread for writes
        assert done.returncode != 0 and "cannot start a thread" in done.stdout + done.stderr, done
        shim.disarm()
        admin("backup", "create")


def test_a_broker_without_a_bucket_loads_nothing_for_it() -> None:
    with one_broker({}) as cluster:
        cluster.start()
        wait_for_status(cluster, "HEALTHY")
        process = Path(f"/proc/{cluster.brokers[0].process.pid}")
        loaded = (process / "maps").read_text() + "".join(path.read_text() for path in process.glob("task/*/comm"))
    assert "libssl" in loaded and "kv-raft" in loaded
    assert not [name for name in ("libcurl", "libexpat", "kv-bucket") if name in loaded]
