"""The chart without a cluster: lint, refused values, and what the values become."""

import pytest
from chart import AUTH, CHART, EVERYTHING, ODD, TLS, helm, render
from kubelet import expand


def with_users(*users):
    return AUTH | {"auth": AUTH["auth"] | {"users": [{"secret": "s"} | user for user in users]}}


REFUSALS = [
    ({"replica": 5}, "'replica' not allowed"),
    ({"tls": {"enable": True}}, "'enable' not allowed"),
    ({"bucket": {"s3": {"name": "b", "secretKey": "s"}}}, "'secretKey' not allowed"),
    (with_users({"name": "shop", "password": "s"}), "'password' not allowed"),
    (with_users({"name": "shop", "acls": [{"operations": ["reed"], "resources": ["cluster"]}]}), "must be one of 'all', 'read'"),
    (with_users({"name": "shop", "acls": [{"operations": ["read"], "resources": ["orders"]}]}), "/auth/users/0/acls/0/resources/0"),
    (with_users({"name": "shop", "acls": [{"operations": ["write"], "resources": ["topic:a", "group:a"]}]}), 'write on "group:a"'),
    ({"replicas": 0}, "/replicas"),
    ({"replicas": "three"}, "want integer"),
    ({"storage": {"size": "10GB"}}, "/storage/size"),
    ({"console": {"changes": "false"}}, "/console/changes"),
    ({"console": {"changes": True}, "config": {"kvorum.http.changes.enable": False}}, "derives the setting kvorum.http.changes.enable"),
    ({"runAsUser": 0}, "/runAsUser"),
    ({"config": {"KAFKA_NUM_PARTITIONS": 3}}, "KAFKA_NUM_PARTITIONS"),
    ({"config": {"num": {"partitions": 3}}}, "/config/num"),
    ({"bucket": {"s3": {"name": "b", "endpoint": "https://user:password@s3.test"}}}, "/bucket/s3/endpoint"),
    ({"voters": 4, "replicas": 4}, "voters is 4, but an even number"),
    ({"replicas": 2}, "replicas is 2, but the first 3 brokers are the voters"),
    ({"replicas": 2, "controllers": {"separate": True}}, "internal topics need three brokers"),
    ({"resources": {"memory": "256Mi"}}, "resources.memory is 256Mi"),
    ({"tls": {"enabled": True}}, "Set tls.secret"),
    ({"tls": {"secret": "s"}}, "Set tls.enabled=true"),
    ({"auth": AUTH["auth"]}, "auth.enabled needs TLS"),
    (TLS | {"auth": {"enabled": True}}, "Set auth.adminSecret"),
    ({"auth": {"users": [{"name": "shop", "secret": "s"}]}}, "Set auth.enabled=true"),
    (with_users({"name": "admin"}), "reserved or listed twice"),
    (with_users({"name": "*"}), "reserved or listed twice"),
    (with_users({"name": "shop"}, {"name": "shop"}), "reserved or listed twice"),
    (AUTH | {"metrics": {"podMonitor": {"enabled": True}}}, "Set metrics.podMonitor.secret"),
    ({"external": {"enabled": True, "domain": "kafka.test"}}, "external.allowUnauthenticated"),
    (AUTH | {"external": {"enabled": True, "type": "NodePort"}}, "Set external.domain"),
    ({"external": {"type": "NodePort", "sourceRanges": ["192.0.2.0/24"]}}, "no effect on a NodePort"),
    ({"tiering": {"enabled": True}}, "tiering.enabled needs a bucket"),
    ({"bucket": {"claim": "c", "s3": {"name": "b"}}}, "a cluster has one bucket"),
    ({"bucket": {"s3": {"region": "eu-west-1"}}}, "Set bucket.s3.name"),
    ({"racks": {"enabled": True}}, "racks.podsHaveZoneLabel"),
    ({"config": {"log.dirs": "/tmp"}}, "derives the setting log.dirs"),
    ({"config": {"ssl.key.password": "s"}}, "Move it to secretConfig"),
    ({"config": {"listener.name.client.plain.sasl.jaas.config": "s"}}, "Move it to secretConfig"),
    ({"config": {"rsm.config.storage.aws.secret.access.key": "s"}}, "Move it to secretConfig"),
    ({"podLabels": {"app.kubernetes.io/component": "x"}}, "by which the chart selects its pods"),
]


@pytest.mark.parametrize("values", [{}, EVERYTHING], ids=["default", "everything"])
@pytest.mark.smoke
def test_lint(values):
    status, text = helm("lint", "--strict", CHART, values=values)
    assert status == 0, text


@pytest.mark.parametrize(("values", "message"), REFUSALS, ids=[message for _, message in REFUSALS])
def test_bad_values_are_refused(values, message):
    status, text = helm("template", "kvorum", CHART, "--kube-version=1.34.0", values=values)
    assert status != 0 and message in text, text


@pytest.mark.parametrize("name", ["1st", "a.b", "x" * 34])
def test_a_release_name_that_cannot_name_a_service_is_refused(name):
    status, text = helm("template", name, CHART)
    assert status != 0 and "Choose a release name" in text, text


def pod(objects, name="kvorum"):
    return objects["StatefulSet", name]["spec"]["template"]


def environment(objects, name):
    variables = {"POD_NAME": f"{name}-1", "POD_INDEX": "1"}
    for item in pod(objects, name)["spec"]["containers"][0]["env"]:
        variables.setdefault(item["name"], item.get("valueFrom") or expand(item["value"], variables))
    return variables


@pytest.mark.smoke
def test_values_become_settings():
    objects = render(EVERYTHING)
    broker, controller = environment(objects, "kvorum"), environment(objects, "kvorum-controller")
    assert {
        "KAFKA_NODE_ID": "1",
        "KAFKA_LOG_DIRS": "/var/lib/kvorum,/var/lib/kvorum-1,/var/lib/kvorum-2",
        "KAFKA_KVORUM_MEMORY_MAX_BYTES": str(2 << 30),
        "KAFKA_LOG_RETENTION_BYTES": "10000000000",
        "KAFKA_AUTO_CREATE_TOPICS_ENABLE": "false",
        "KAFKA_DEFAULT_REPLICATION_FACTOR": "4",
        "KAFKA_RSM_CONFIG_KEY_PREFIX": ODD,
        "KAFKA_SSL_KEY_PASSWORD": {"secretKeyRef": {"name": "login", "key": "password"}},
    }.items() <= broker.items()
    assert broker["KAFKA_ADVERTISED_LISTENERS"].endswith(",EXTERNAL://kvorum-1.kafka.test:9094")
    assert (controller["KAFKA_NODE_ID"], controller["KAFKA_LOG_DIRS"]) == ("9001", "/var/lib/kvorum")
    assert not [name for name in controller if name.startswith(("AWS_", "KAFKA_RSM_"))]


def test_the_replica_count_changes_neither_the_voters_nor_the_pods():
    for values in ({}, EVERYTHING):
        assert pod(render(values | {"replicas": 4})) == pod(render(values | {"replicas": 12}))


def test_the_platform_may_choose_the_user():
    assert not {"runAsUser", "runAsGroup", "fsGroup"} & pod(render({"runAsUser": None}))["spec"]["securityContext"].keys()


def test_racks_need_no_further_value_from_1_35():
    assert "KAFKA_BROKER_RACK" in environment(render({"racks": {"enabled": True}}, "--kube-version=1.35.0"), "kvorum")
