"""The quick part of client_matrix.py. Debian's librdkafka also stands for those that repeat their SCRAM nonce."""
import subprocess

import pytest
from client_setups import SETUPS, librdkafka_settings, start_cluster

pytestmark = pytest.mark.xdist_group(__name__)


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    return tmp_path_factory.mktemp("kcat")


@pytest.fixture(scope="module")
def cluster(new_module_cluster, files):
    """kcat can only make unsigned tokens."""
    unsigned = {f"sasl.oauthbearer.{key}": "" for key in ("jwks.endpoint.url", "expected.issuer", "expected.audience")}
    return start_cluster(new_module_cluster, files, 1, unsigned | {"kvorum.sasl.oauthbearer.allow.unsigned": "true"})


@pytest.mark.parametrize("setup", SETUPS)
@pytest.mark.smoke
def test_round_trip(cluster, files, setup):
    settings = librdkafka_settings(cluster, setup)
    if setup == "OAUTHBEARER":
        settings |= {"enable.sasl.oauthbearer.unsecure.jwt": "true", "sasl.oauthbearer.config": "principal=alice"}
    kcat = ["kcat", "-m", "60", "-t", setup, *(f"-X{key}={value}" for key, value in settings.items())]
    subprocess.run([*kcat, "-P"], input=b"record\n", cwd=files, timeout=120, check=True)
    assert subprocess.check_output([*kcat, "-C", "-o", "0", "-c", "1", "-Xfetch.wait.max.ms=10"], cwd=files, timeout=120) == b"record\n"
