"""Metrics, rules and the dashboard, as Prometheus reads them."""
import contextlib
import http.client
import json
import re
import shutil
import subprocess
from urllib.parse import urlencode

import pytest
from brokers import free_ports
from needs import need
from programs import ROOT
from served import GROUP, PATIENCE, wait_for

pytestmark = pytest.mark.xdist_group(__name__)

MONITORING = ROOT / "deploy/monitoring"
NAME = re.compile(r"\b(?:kafka|kvorum|process)_\w+")
# Names that Kafka's dashboards use, although they break Prometheus's conventions.
STYLE_NOTE = re.compile(r'kafka_\w+persec counter metrics should have "_total" suffix|kafka_consumergroup_lag_sum .* "_sum" suffix')
# This cluster has no TLS. test_failure_metrics.py checks this metric.
EXPIRY = "kvorum_certificate_expiry_timestamp_seconds"


@pytest.fixture(scope="module", autouse=True)
def prometheus():
    need("need_packages_without_service prometheus")


def promtool(*words, text=None):
    return subprocess.run(["promtool", *words], input=text, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def query(cluster, tmp_path_factory):
    """Runs Prometheus with the shipped configuration, aimed at the test's nodes."""
    home = tmp_path_factory.mktemp("prometheus")
    config = re.sub(r"kvorum-(\d):8080", lambda m: f"127.0.0.1:{cluster.broker(int(m[1])).http_port}",
                    (MONITORING / "prometheus.yml").read_text())
    (home / "prometheus.yml").write_text(config.replace(": 5s", ": 1s"))
    shutil.copy(MONITORING / "rules.yml", home)
    [port] = free_ports(1)
    with cluster.broker(1).connect() as client:
        client.metadata("absent", create=False)  # an error has a series once it has occurred

    def run(expression):
        assert process.poll() is None
        with contextlib.suppress(ConnectionError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, PATIENCE)) as c:
            c.request("GET", "/api/v1/query?" + urlencode({"query": expression}))
            response = c.getresponse()
            if response.status != 503:
                assert response.status == 200, response.read()
                return json.load(response)["data"]["result"]
        return []

    with subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--log.level=warn",
                           f"--web.listen-address=127.0.0.1:{port}"], cwd=home) as process:
        yield run
        process.kill()


@pytest.mark.parametrize("node", [1, 2, 3])
def test_promtool_accepts_the_metrics(cluster, node):
    result = promtool("check", "metrics", text=cluster.get("/metrics", node=node).text)
    assert result.returncode == 3  # promtool has parsed the metrics, and has only notes on style
    assert [line for line in result.stderr.splitlines() if not STYLE_NOTE.fullmatch(line)] == []


def test_promtool_accepts_the_rules():
    for kind, file in ("rules", "rules.yml"), ("config", "prometheus.yml"):
        result = promtool("check", kind, MONITORING / file)
        assert result.returncode == 0, result.stderr


def test_partition_series_can_be_left_out(cluster):
    assert 'partition="' in cluster.get("/metrics").text
    assert 'partition="' not in cluster.get("/metrics", partitions="false").text


def test_every_metric_is_documented(cluster):
    documented = set()
    for prefix, choices in re.findall(r"`(\w+)(?:\{([\w, ]+)\})?`", (ROOT / "deploy/docs/metrics.md").read_text()):
        documented |= {prefix + choice.strip() for choice in choices.split(",")}
    served = "".join(cluster.get("/metrics", node=node).text for node in (1, 2, 3))
    assert set(re.findall(r"# TYPE (\w+)", served)) - documented == set()


def test_prometheus_answers_every_query_of_the_dashboard(query):
    panels = json.loads((MONITORING / "grafana/dashboards/kvorum.json").read_text())["panels"]
    assert panels
    for expression in (target["expr"] for panel in panels for target in panel["targets"]):
        filled = expression.replace("$__rate_interval", "1m").replace("$job", "kafka-broker").replace("$env", "kvorum")
        wait_for(lambda e=filled: query(e) or EXPIRY in e, expression)


def test_the_rules_use_existing_metrics(cluster, query):
    # Waiting records have a series only while there are any.
    cluster.admin("topic", "create", "retry", "-p", 1, "--config", "kvorum.delivery.delay.ms=3600000")
    cluster.produce("retry", [{"value": "later", "partition": 0}])
    cluster.commit("retrying", "retry", 0)
    cluster.commit("nightly", "orders", 0)
    cluster.admin("config", "set", "group", "nightly", "kvorum.stuck.after.ms=-1")
    for name in set(NAME.findall((MONITORING / "rules.yml").read_text())) - {EXPIRY, "kvorum_certificate_refused"}:  # these two need TLS
        if name == "kvorum_consumergroup_stuck_seconds":  # Prometheus would see it only after five minutes
            wait_for(lambda n=name: any(f"\n{n}{{" in cluster.get("/metrics", node=b.id, stuck_after="1ms").text for b in cluster.brokers), name)
        else:
            wait_for(lambda n=name: query(n), name)


@pytest.mark.parametrize("condition", [
    "sum(kafka_controller_kafkacontroller_activecontrollercount) == 1",
    "sum(kafka_controller_kafkacontroller_activebrokercount) == 3",
    'sum(kafka_server_brokertopicmetrics_messagesinpersec{topic="orders"}) == 120',
    'sum(kafka_topic_partition_current_offset{topic="orders"}) == 120',
    'sum(kafka_log_log_logendoffset{topic="orders"}) == 360',
    'sum(kvorum_request_duration_seconds_sum{request="Produce"}) > 0',
    'sum(kvorum_mirror_copied_records_total{mirror="old"}) == 20',
    'count(kvorum_mirror_info{mirror="old",state="running"}) == 3 and sum(kvorum_mirror_lag_records) == 0',
    'sum(kvorum_mirror_skipped_topics) == 1',
    'sum(kvorum_tier_remote_bytes{topic="history"}) > 5000 and sum(kvorum_tier_remote_bytes) < 6000 and sum(kvorum_bucket_up) == 3',
    'count(kvorum_backup_age_seconds) == 1 and sum(kvorum_backup_bytes) > 5000 and sum(kvorum_backup_failed) == 0',
    'min(kvorum_sync_duration_seconds_count) > 0',
    f"sum(kafka_consumergroup_lag{{consumergroup={json.dumps(GROUP)}}}) == 90 unless on () forged",
])
def test_values(query, condition):
    wait_for(lambda: query(condition), condition)
