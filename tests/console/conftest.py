import pytest
from served import GROUP, MARKUP, PATIENCE, ServedCluster, chromium


def pytest_addoption(parser):
    parser.addoption("--deadline", type=float, metavar="SECONDS", help="fail if the page shows a failover later than this")


def pytest_itemcollected(item):
    if "browser" in item.fixturenames:  # the tests of a file take their turn together, because they share a cluster
        item.add_marker(pytest.mark.listed_as(f"browser:{item.path.name}"))


@pytest.fixture(scope="module")
def source():
    with ServedCluster(1).running() as c:
        c.admin("topic", "create", "legacy", "expired", "markup", "-p", 2)
        for topic in "legacy", "expired":
            c.produce(topic, [{"value": f"old-{i}", "partition": i % 2} for i in range(10)])
        yield c


@pytest.fixture(scope="module")
def cluster(source, tmp_path_factory):
    """Three nodes that no test stops. Long timeouts keep a busy machine from causing failovers."""
    settings = {"broker.session.timeout.ms": 30000, "auto.leader.rebalance.enable": "false",
                "kvorum.bucket.dir": tmp_path_factory.mktemp("bucket"), "remote.log.storage.system.enable": "true",
                "remote.log.manager.task.interval.ms": 500}
    with ServedCluster(settings=settings).running() as c:
        c.admin("topic", "create", "orders", "markup", "tail", "large", "ledger", "-p", 3, "--config", "retention.ms=-1")
        c.produce("orders", [{"value": f"order-{i}", "partition": i % 3, "timestamp": 1000 * (i + 1)} for i in range(120)],
                  {"compression.type": "zstd"})
        c.produce("markup", [{"partition": 0, "value": b"\xff\x00\x01"},
                             {"partition": 0, "value": '{"id":12345678901234567890}'},
                             {"partition": 0, "key": MARKUP, "value": MARKUP, "headers": {MARKUP: MARKUP}}])
        c.commit(GROUP, "orders", 10)
        c.admin("topic", "create", "history", "-p", 1, "--config", "remote.storage.enable=true", "--config", "segment.ms=100")
        c.produce("history", [{"value": "x" * 5000, "partition": 0}])
        c.admin("backup", "create")
        c.admin("mirror", "create", "old", "--source", source.bootstrap(), "--yes")
        yield c


@pytest.fixture(scope="session")
def browser():
    with chromium() as b:
        yield b


@pytest.fixture
def page(browser):
    """Fails the test on a script error, on injected markup and on any request that is not for loopback."""
    p = browser.new_page(ignore_https_errors=True, timezone_id="UTC")
    p.set_default_timeout(PATIENCE * 1000)
    errors, urls = [], []
    p.on("pageerror", lambda error: errors.append(error))
    p.on("request", lambda request: urls.append(request.url))
    yield p
    assert not p.evaluate("window.injected || document.querySelector('body img, body script')")
    p.close()
    assert not errors
    assert {url.split(":")[1] for url in urls} <= {"//127.0.0.1", "//localhost"}
