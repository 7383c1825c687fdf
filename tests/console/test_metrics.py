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
    assert result.returncode == 3  # it parsed them and has style notes
    assert [line for line in result.stderr.splitlines() if not STYLE_NOTE.fullmatch(line)] == []


def test_promtool_accepts_the_rules():
    for kind, file in ("rules", "rules.yml"), ("config", "prometheus.yml"):
        result = promtool("check", kind, MONITORING / file)
        assert result.returncode == 0, result.stderr


# The alert, and the values of each metric while all is well and in the disaster, as series in promtool's notation.
DISASTERS = {
    "KvorumMajorityLost": {"kafka_server_raft_metrics_current_leader": ("2x1500", "-1x1500")},
    "KvorumDiskAlmostFull": {"kvorum_volume_bytes": ("100x1500", "100x1500"), "kvorum_volume_free_bytes": ("16x1500", "14x1500")},
    "KvorumLogDirOffline": {"kvorum_log_dir_offline": ("0x1500", "1x1500"), "kvorum_log_dir_replicas": ("4x1500", "4x1500")},
    "KvorumHangingTransaction": {"kvorum_hanging_transactions": ("0x1500", "1x1500")},
    "KvorumLateTransaction": {"kafka_server_replicamanager_partitionswithlatetransactionscount": ("0x1500", "1x1500")},
    "KvorumCorruptRecords": {"kvorum_corrupt_ranges": ("0x1500", "1x1500"), "kvorum_corrupt_logs": ("0x1500", "0x1500")},
    "KvorumRecordsRepaired": {"kvorum_repairs_total": ("3x1500", "3x1480 4x20")},
    "KvorumScrubStalled": {"kvorum_scrub_progress_percent": ("40x1500", "40x1500"), "kvorum_scrub_bytes_total": ("0+9x1500", "9x1500")},
    "KvorumUncleanElection": {"kvorum_unclean_elections_total": ("3x1500", "3x1480 4x20")},
    "KvorumNodeNotRejoined": {"kvorum_unrejoined_nodes": ("0x1500", "1x1500")},
    "KvorumStrayLogs": {"kvorum_stray_logs": ("0x1500", "1x1500")},
    "KvorumNodeCordoned": {"kvorum_cordoned": ("0x1500", "1x1500")},
    "KvorumMirrorHalted": {"kvorum_mirror_halted_partitions": ("0x1500", "1x1500")},
    "KvorumMirrorRetrying": {"kvorum_mirror_retrying_partitions": ("0x1500", "1x1500"), "kvorum_mirror_poll_age_seconds": ("4x1500", "900x1500")},
    "KvorumMirrorBehind": {"kvorum_mirror_lag_seconds": ("2x1500", "600x1500")},
    "KvorumMirrorSkipping": {"kvorum_mirror_skipped_groups": ("0x1500", "1x1500"), "kvorum_mirror_skipped_topics": ("0x1500", "1x1500")},
    "KvorumMirrorOffsetsWaiting": {"kvorum_mirror_offsets_wait_seconds": ("5x1500", "1000x1500")},
    "KvorumMirrorNotMonitored": {"kvorum_mirror_hidden_topics": ("0x1500", "1x1500")},
    "KvorumBucketDown": {"kvorum_bucket_up": ("1x1500", "0x1500")},
    "KvorumUploadsBehind": {"kvorum_tier_upload_lag_seconds": ("20x1500", "600x1500")},
    "KvorumCorruptDownloads": {"kvorum_bucket_corrupt_downloads_total": ("3x1500", "3x1480 4x20")},
    "KvorumTieredRecordsLost": {"kvorum_tier_lost_objects": ("0x1500", "1x1500")},
    "KvorumBucketDamaged": {"kvorum_bucket_damaged_objects": ("0x1500", "1x1500")},
    "KvorumBackupFailed": {"kvorum_backup_failed": ("0x1500", "1x1500")},
    "KvorumBackupOverdue": {"kvorum_backup_age_seconds": ("20000x1500", "20000x1500"), "kvorum_backup_interval_seconds": ("0x1500", "3600x1500")},
    "KvorumThreadSaturated": {'kvorum_thread_busiest_ratio{pool="state"}': ("0.5x1500", "0.9x1500")},
    "KvorumLagUnknown": {"kvorum_consumergroup_scrape_complete": ("1x1500", "0x1500")},
    "KvorumNodeProblem": {"kvorum_node_problems": ("0x1500", "1x1500")},
}


def test_each_disaster_fires_its_alert_alone(tmp_path):
    def case(metrics, fires, alert):
        firing = [{"labels": f'{{alertname="{alert}"}}', "value": 1}] if fires else []
        return {"interval": "1m", "input_series": [{"series": name, "values": values[fires]} for name, values in metrics.items()],
                "promql_expr_test": [{"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "25h",
                                      "exp_samples": firing}]}
    tests = [case(metrics, fires, alert) for alert, metrics in DISASTERS.items() for fires in (False, True)]
    (tmp_path / "tests.yml").write_text(json.dumps({"rule_files": [str(MONITORING / "rules.yml")], "evaluation_interval": "5m",
                                                    "tests": tests}))
    result = promtool("test", "rules", tmp_path / "tests.yml")
    assert result.returncode == 0, result.stdout + result.stderr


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
        wait_for(lambda e=expression: query(e.replace("$__rate_interval", "1m")), expression)


def test_the_rules_use_existing_metrics(query):
    for name in set(NAME.findall((MONITORING / "rules.yml").read_text())):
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
