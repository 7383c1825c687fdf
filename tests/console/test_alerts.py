"""Every alert rule, firing and silent, and the dashboard beside a second cluster. promtool evaluates them."""
import json
import re
import subprocess

import pytest
import yaml
from needs import need
from programs import ROOT

pytestmark = pytest.mark.xdist_group(__name__)

MONITORING = ROOT / "deploy/monitoring"
ALERTS = {rule["alert"]: rule for group in yaml.safe_load((MONITORING / "rules.yml").read_text())["groups"]
          for rule in group["rules"] if "alert" in rule}
DAY = 86400
FIRING = 'group by (alertname, env) (ALERTS{alertstate="firing"})'
EXPIRY = 'kvorum_certificate_expiry_timestamp_seconds{node_id="1",listener="SSL"}'
REQUESTS = 'kafka_network_requestmetrics_requestspersec{request="Produce"}'
ERRORS = 'kafka_network_requestmetrics_errorspersec{request="Produce",error="NOT_ENOUGH_REPLICAS"}'
UP_2, UP_3 = 'up{instance="2"}', 'up{instance="3"}'

# An alert, and each metric's values while it must be silent and while it must fire. They are in promtool's notation, with one
# sample a minute, and the last term continues to the end. `up` is 1 unless it is given.
CASES = [
    ("KvorumClusterDown", {"up": ("1", "0"), UP_2: ("1", "0")}),
    ("KvorumClusterVanished", {"up": ("1", "1x10 stale _")}),
    ("KvorumNodeVanished", {UP_2: ("1x10 stale _", "1x10 stale _"), UP_3: ("_x12 1", "_")}),
    ("KvorumNodeVanished", {"kvorum_registered_brokers": ("1", "2")}),
    ("KvorumNodeVanished", {UP_2: ("1x10 stale _", "1x10 stale _"), "kafka_controller_kafkacontroller_activebrokercount": ("2x10 1", "2x10 1"),
                            "kafka_controller_kafkacontroller_fencedbrokercount": ("0", "0x10 1")}),
    ("KvorumNodeDown", {UP_2: ("1", "0")}),
    ("KvorumNoController", {"kafka_controller_kafkacontroller_activecontrollercount": ("1", "0"),
                            'kafka_controller_kafkacontroller_activecontrollercount{instance="2"}': ("0", "0")}),
    ("KvorumOfflinePartitions", {"kafka_controller_kafkacontroller_offlinepartitionscount": ("0", "1")}),
    ("KvorumUnderMinIsr", {"kafka_server_replicamanager_underminisrpartitioncount": ("0", "1")}),
    ("KvorumUnderReplicated", {"kafka_server_replicamanager_underreplicatedpartitions": ("0x10 1x3 0", "1")}),
    ("KvorumFrequentFailovers", {"kvorum_failover_duration_seconds_count": ("0x20 2", "0+1")}),
    ("KvorumDiskFull", {"kvorum_disk_full": ("0", "1")}),
    ("KvorumClockWrong", {"kvorum_clock_error_seconds": ("0", "-7200")}),
    ("KvorumRetentionWaits", {"kvorum_expiry_delay_seconds": ("0", "28800")}),
    ("KvorumRetentionWaits", {"kvorum_awaits_agreement": ("0", "1")}),
    ("KvorumRetentionWaits", {"kvorum_held_defaults": ("0", "2")}),
    ("KvorumDiskLeftBehind", {"kvorum_disk_slow": ("0", "1")}),
    ("KvorumSlowDisk", {f'kvorum_sync_duration_seconds_bucket{{le="{le}"}}': ("0+100", slow)
                        for le, slow in (("0.256", "0+90"), ("1.024", "0+100"), ("+Inf", "0+100"))}),
    ("KvorumConsumerFallingBehind", {"kafka_consumergroup_lag_sum": ("20000-10", "20000+10")}),
    ("KvorumConsumerFallingBehind", {"kafka_consumergroup_lag_sum": ("20000+10", "20000+10"),
                                     "kvorum_consumergroup_waiting_records": ("19000+10", "5000")}),
    ("KvorumConsumerFallingBehind", {"kafka_consumergroup_lag_sum": ("20000+10", "20000+10"), "kvorum_consumergroup_lag_seconds": ("0+60", "0+60"),
                                     "kvorum_consumergroup_stuck_after_seconds": ("7200", "60")}),
    ("KvorumConsumerStuck", {"kvorum_consumergroup_stuck_seconds": ("300+60x2 stale _", "300+60"), "kafka_consumergroup_members": ("1", "0")}),
    ("KvorumClusterWeak", {"kvorum_missing_voters": ("2x10 0", "1"), "kvorum_offsets_unreplicated": ("0", "0")}),
    ("KvorumClusterWeak", {"kvorum_missing_voters": ("0", "0"), "kvorum_offsets_unreplicated": ("1x10 0", "1")}),
    ("KvorumCertificateExpiring", {EXPIRY: (f"{22 * DAY}", f"{20 * DAY}")}),
    ("KvorumCertificateRefused", {'kvorum_certificate_refused{node_id="1",listener="SSL",reason="expired"}': ("1 stale _", "1")}),
    ("KvorumCertificateRefused", {'kvorum_certificate_refused{node_id="1"}': ("1 stale _", "1")}),
    ("KvorumCertificateExpiryImminent", {EXPIRY: (f"{DAY}x2 {90 * DAY}", f"{DAY}")}),
    ("KvorumCertificateExpiryImminent", {EXPIRY: (f"{90 * DAY}", "1")}),
    ("KvorumLoginsFailing", {"kvorum_failed_logins_total": ("0+1", "0+3")}),
    ("KvorumHandshakesFailing", {"kvorum_failed_handshakes_total": ("0+1", "0+3")}),
    ("KvorumAccessDenied", {"kvorum_denials_total": ("0+1", "0+3")}),
    ("KvorumRequestsFailing", {REQUESTS: ("0+100", "0+100"), ERRORS: ("0+4", "0+6")}),
    ("KvorumRequestsFailing", {REQUESTS: ("0+100", "0+100"), ERRORS: ("0x10 100", "_x10 100+100")}),
    ("KvorumRequestsRejected", {"kvorum_requests_rejected_total": ("0x10 500", "0+5")}),
    ("KvorumMirrorRetrying", {"kvorum_mirror_retrying_partitions": ("0", "1")}),
    ("KvorumMirrorRetrying", {"kvorum_mirror_poll_age_seconds": ("4", "900")}),
    ("KvorumMirrorSkipping", {"kvorum_mirror_skipped_groups": ("0", "1")}),
    ("KvorumMirrorSkipping", {"kvorum_mirror_skipped_topics": ("0", "1")}),
    ("KvorumMajorityLost", {"kafka_server_raft_metrics_current_leader": ("2", "-1")}),
    ("KvorumDiskAlmostFull", {"kvorum_volume_bytes": ("100", "100"), "kvorum_volume_free_bytes": ("16", "14")}),
    ("KvorumLogDirOffline", {"kvorum_log_dir_offline": ("0", "1"), "kvorum_log_dir_replicas": ("4", "4")}),
    ("KvorumHangingTransaction", {"kvorum_hanging_transactions": ("0", "1")}),
    ("KvorumLateTransaction", {"kafka_server_replicamanager_partitionswithlatetransactionscount": ("0", "1")}),
    ("KvorumCorruptRecords", {"kvorum_corrupt_ranges": ("0", "1"), "kvorum_corrupt_logs": ("0", "0")}),
    ("KvorumRecordsRepaired", {"kvorum_repairs_total": ("3", "3x20 4")}),
    ("KvorumScrubStalled", {"kvorum_scrub_progress_percent": ("40", "40"), "kvorum_scrub_bytes_total": ("0+9", "9")}),
    ("KvorumUncleanElection", {"kvorum_unclean_elections_total": ("3", "3x20 4")}),
    ("KvorumNodeNotRejoined", {"kvorum_unrejoined_nodes": ("0", "1")}),
    ("KvorumStrayLogs", {"kvorum_stray_logs": ("0", "1")}),
    ("KvorumNodeCordoned", {"kvorum_cordoned": ("0", "1")}),
    ("KvorumMirrorHalted", {"kvorum_mirror_halted_partitions": ("0", "1")}),
    ("KvorumMirrorBehind", {"kvorum_mirror_lag_seconds": ("2", "600")}),
    ("KvorumMirrorOffsetsWaiting", {"kvorum_mirror_offsets_wait_seconds": ("5", "1000")}),
    ("KvorumMirrorNotMonitored", {"kvorum_mirror_hidden_topics": ("0", "1")}),
    ("KvorumBucketDown", {"kvorum_bucket_up": ("1", "0")}),
    ("KvorumUploadsBehind", {"kvorum_tier_upload_lag_seconds": ("20", "600")}),
    ("KvorumCorruptDownloads", {"kvorum_bucket_corrupt_downloads_total": ("3", "3x20 4")}),
    ("KvorumTieredRecordsLost", {"kvorum_tier_lost_objects": ("0", "1")}),
    ("KvorumBucketDamaged", {"kvorum_bucket_damaged_objects": ("0", "1")}),
    ("KvorumBackupFailed", {"kvorum_backup_failed": ("0", "1")}),
    ("KvorumBackupOverdue", {"kvorum_backup_age_seconds": ("20000", "20000"), "kvorum_backup_interval_seconds": ("0", "3600")}),
    ("KvorumThreadSaturated", {'kvorum_thread_busiest_ratio{pool="state"}': ("0.5", "0.9")}),
    ("KvorumLagUnknown", {"kvorum_consumergroup_scrape_complete": ("1", "0")}),
    ("KvorumLagUnknown", {"kvorum_consumergroup_unknown_ages": ("3x4 0", "3")}),
    ("KvorumNodeProblem", {"kvorum_node_problems": ("0", "1")}),
    ("KvorumBackgroundWorkFails", {'kvorum_background_work_failing{work="compaction"}': ("0", "1")}),
]
MINUTES = {"KvorumScrubStalled": 450, "KvorumStrayLogs": 90, "KvorumNodeCordoned": 1500}  # the others have 30
ALSO_FIRES = {"KvorumClusterDown": ["KvorumNodeDown"]}


@pytest.fixture(scope="module")
def evaluate(tmp_path_factory):
    """evaluate(series, minutes, {expression: labels of each result}) asserts what queries return after that time."""
    need("need_packages_without_service prometheus")
    file = tmp_path_factory.mktemp("alerts") / "tests.yml"

    def run(series, minutes, expected):
        file.write_text(json.dumps({
            "rule_files": [str(MONITORING / "rules.yml")], "evaluation_interval": f"{max(1, minutes // 30)}m",
            "tests": [{"interval": "1m",
                       "input_series": [{"series": name, "values": f"{values}x{minutes}"} for name, values in series.items()],
                       "promql_expr_test": [{"expr": expression, "eval_time": f"{minutes}m",
                                             "exp_samples": [{"labels": labels, "value": 1} for labels in results]}
                                            for expression, results in expected.items()]}]}))
        result = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stdout + result.stderr
    return run


def in_cluster(env, metric):
    name, _, labels = metric.rstrip("}").partition("{")
    return f'{name}{{job="kafka-broker",env="{env}",{labels}}}'


def test_every_alert_has_a_case():
    assert {alert for alert, _ in CASES} == set(ALERTS)


@pytest.mark.parametrize(("alert", "metrics"), CASES, ids=[alert for alert, _ in CASES])
def test_an_alert_fires_for_the_broken_cluster_and_never_for_the_healthy_one(evaluate, alert, metrics):
    series = {in_cluster(env, metric): values for metric, both in ({"up": ("1", "1")} | metrics).items()
              for env, values in zip(("healthy", "broken"), both, strict=True)}
    evaluate(series, MINUTES.get(alert, 30), {
        FIRING: [f'{{alertname="{name}",env="broken"}}' for name in (alert, *ALSO_FIRES.get(alert, ()))],
        'last_over_time(ALERTS{alertstate="firing",env!="broken"}[2d])': []})


@pytest.mark.parametrize(("values", "minutes"), [("0", 3), ("1 stale _", 3), ("1 stale _", 3000), ("_", 3)],
                         ids=["down", "vanished", "vanished-for-days", "never-seen"])
def test_a_total_outage_raises_one_critical_alert(evaluate, values, minutes):
    evaluate({in_cluster("only", metric): values for metric in ("up", UP_2, UP_3)}, minutes,
             {'count(ALERTS{alertstate="firing",severity="critical"})': ["{}"]})


def test_the_alert_of_a_dead_consumer_lasts_and_names_its_record(tmp_path):
    """The group has no members. After two hours, retention deletes the record at which it stands."""
    need("need_packages_without_service prometheus")
    labels = {"env": "prod", "consumergroup": 'the "shop"', "topic": "orders"}
    stuck = "kvorum_consumergroup_stuck_seconds{" + ",".join(f"{key}={json.dumps(value)}" for key, value in labels.items()) + ',partition="3",offset="%d"}'
    (tmp_path / "tests.yml").write_text(json.dumps({"rule_files": [str(MONITORING / "rules.yml")], "evaluation_interval": "2m", "tests": [{
        "interval": "1m", "input_series": [{"series": stuck % 7, "values": "300+60x119 stale"}, {"series": stuck % 90, "values": "_x120 7500+60x9"}],
        "alert_rule_test": [{"alertname": "KvorumConsumerStuck", "eval_time": f"{minutes}m", "exp_alerts": [{
            "exp_labels": labels | {"severity": "warning"},
            "exp_annotations": {"summary": f'Group the "shop" has been stuck at offset {offset} of orders-3 for {time}. Run kvorum group ls.'}}]}
            for minutes, offset, time in ((90, 7, "1h 35m 0s"), (122, 90, "2h 7m 0s"))]}]}))
    result = subprocess.run(["promtool", "test", "rules", tmp_path / "tests.yml"], capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def test_the_manual_marks_the_critical_alerts():
    bold = re.findall(r"\*\*`(\w+)`\*\*", (ROOT / "deploy/docs/alerts.md").read_text())
    assert set(bold) == {name for name, rule in ALERTS.items() if rule["labels"]["severity"] == "critical"}


def test_the_dashboard_selects_one_cluster(evaluate):
    dashboard = json.loads((MONITORING / "grafana/dashboards/kvorum.json").read_text())
    [controllers] = (panel["targets"][0]["expr"] for panel in dashboard["panels"] if panel["title"] == "Active controllers")
    evaluate({in_cluster(env, "kafka_controller_kafkacontroller_activecontrollercount"): "1" for env in ("main", "standby")}, 1,
             {controllers.replace("$job", "kafka-broker").replace("$env", "main"): ["{}"]})
    assert {"job", "env"} <= {variable["name"] for variable in dashboard["templating"]["list"]}
    queries = " ".join(target["expr"] for panel in dashboard["panels"] for target in panel["targets"])
    assert re.findall(r'\b(?:kafka|kvorum|process)_\w+\b(?!\{job="\$job",env="\$env")', queries) == []


def test_the_dashboard_shows_no_figure_that_is_unknown(evaluate):
    """A range query would make Grafana show the last value, and only a controller counts partitions without a leader."""
    panels = [panel for panel in json.loads((MONITORING / "grafana/dashboards/kvorum.json").read_text())["panels"] if panel["type"] == "stat"]
    assert len(panels) == 6
    series, expected = {}, {}
    for panel in panels:
        [target], defaults = panel["targets"], panel["fieldConfig"]["defaults"]
        assert target.get("instant") and defaults["thresholds"]["steps"][0]["color"] == "red", panel["title"]
        assert defaults["mappings"] == [{"type": "special", "options": {"match": "null", "result": {"text": "Unknown", "color": "red"}}}]
        metric = re.search(r"kafka_\w+", target["expr"])[0]
        counts_controllers = metric.endswith("activecontrollercount")
        for env, values, shows in ("well", "1" if counts_controllers else "0", True), ("minority", "0", counts_controllers), ("down", "1 stale _", False):
            series[in_cluster(env, metric)] = values
            expected[f"count({target['expr']})".replace("$job", "kafka-broker").replace("$env", env)] = ["{}"] if shows else []
    evaluate(series, 2, expected)
    for panel in panels[3:]:
        assert panel["fieldConfig"]["defaults"]["thresholds"]["steps"][1] == {"color": "green", "value": 0}
