"""The chart without a cluster: lint, refused values, and what the values become."""

import contextlib
import http.client
import re

import pytest
from chart import AUTH, CHART, EVERYTHING, ODD, ROOT, TLS, helm, render, variables_of
from claims import free_ports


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
    ({"tls": {"secret": "s"}}, "Set tls.enabled=true"),
    ({"tls": {"enabled": True, "caBundle": "b"}}, "tls.caBundle is for a certificate of your own"),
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
    ({"imageRepository": "images.test/kvorum:compat"}, "/imageRepository"),
    ({"bucket": {"s3": {"name": "b", "secret": "s", "roleArn": "arn:role"}}}, "the keys instead of the role"),
    ({"serviceAccount": {"name": "kafka", "annotations": {"a": "b"}}}, "Set serviceAccount.create=true"),
    (AUTH | {"auth": AUTH["auth"] | {"superUsers": ["User:ops"]}}, "auth.superUsers takes names"),
    ({"extraEnv": [{"name": "KAFKA_LOG_DIR", "value": "/tmp"}]}, "extraEnv has KAFKA_LOG_DIR"),
    (AUTH | {"console": {"ingress": {"enabled": True}}}, "Set console.ingress.host"),
    ({"console": EVERYTHING["console"]}, "console.ingress.allowUnauthenticated"),
    (EVERYTHING | {"config": {"kvorum.http.advertised.urls": "https://other.test"}}, "without console.ingress.host"),
    (EVERYTHING | {"networkPolicy": {"enabled": True}}, "List them in networkPolicy.console"),
    ({"networkPolicy": {"clients": [{"podSelector": {}}]}}, "Set networkPolicy.enabled=true"),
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
    return variables_of(pod(objects, name)["spec"]["containers"][0], POD_NAME=f"{name}-1", POD_INDEX="1")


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
    assert not [name for name in controller if name.startswith(("AWS_ACCESS_", "AWS_SECRET_", "KAFKA_RSM_"))]


def test_new_groups_wait_unless_the_values_say_otherwise():
    for values, expected in ({}, "3000"), ({"config": {"group.initial.rebalance.delay.ms": 0}}, "0"):
        [container] = pod(render(values))["spec"]["containers"]
        assert [item["value"] for item in container["env"] if item["name"] == "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS"] == [expected]


def test_the_replica_count_changes_neither_the_voters_nor_the_pods():
    for values in ({}, EVERYTHING):
        assert pod(render(values | {"replicas": 4})) == pod(render(values | {"replicas": 12}))


def test_no_container_has_the_namespace_of_the_release():
    specs = pod_specs(render(EVERYTHING, "--namespace=production"))
    assert len(specs) == 6 and "production" not in str(specs)


@pytest.mark.parametrize(("values", "ordinals"), [({}, []), ({"voters": 1}, [1, 2]), ({"controllers": {"separate": True}}, [0, 1, 2])])
def test_empty_voters_ask_all_other_pods(values, ordinals):
    assert render(values)["ConfigMap", "kvorum-nodes"]["data"]["others"] == ",".join(f"kvorum-{i}.kvorum-nodes:9093" for i in ordinals)


def test_a_change_of_the_users_shows_without_the_hooks_and_restarts_no_pod():
    acls = [{"operations": ["read"], "resources": ["topic:a"]}]
    topics = with_users({"name": "shop"}) | {"apply": {"topics": [{"name": "a"}]}}
    renderings = [render(values, "--no-hooks") for values in (
        AUTH, with_users({"name": "shop"}), with_users({"name": "shop", "acls": acls}), with_users({"name": "shop", "secret": "other"}),
        topics, topics | {"applyPrune": True}, topics | {"applyAcceptLoss": "file-00000000"})]
    assert len(set(map(str, renderings))) == len(renderings)
    assert all(pod(objects) == pod(renderings[0]) for objects in renderings)


def test_prometheus_sends_its_password_only_to_verified_nodes():
    values = EVERYTHING | {"tls": TLS["tls"] | {"caBundle": "trust"}}
    verified, unverified = render(values)["PodMonitor", "kvorum"]["spec"]["podMetricsEndpoints"]
    assert verified["tlsConfig"] == {"serverName": "kvorum.default.svc.cluster.local", "ca": {"configMap": {"name": "trust", "key": "ca.crt"}}}
    assert unverified["path"] == "/metrics/certificates" and "basicAuth" not in unverified


def test_a_role_may_be_a_super_user():
    objects = render(AUTH | {"auth": AUTH["auth"] | {"superUsers": ["Role:ops", "bob"]}})
    assert environment(objects, "kvorum")["KAFKA_SUPER_USERS"] == "User:admin;Role:ops;User:bob"


def test_the_platform_may_choose_the_user():
    assert not {"runAsUser", "runAsGroup", "fsGroup"} & pod(render({"runAsUser": None}))["spec"]["securityContext"].keys()


def test_a_rack_is_the_zone_or_else_the_host():
    for zones, field in (False, "spec.nodeName"), (True, "metadata.labels['topology.kubernetes.io/zone']"):
        [container] = pod(render({"racks": {"byHost": True, "enabled": zones}}, "--kube-version=1.35.0"))["spec"]["containers"]
        assert [item["valueFrom"]["fieldRef"]["fieldPath"] for item in container["env"] if item["name"] == "KAFKA_BROKER_RACK"] == [field]


def test_racks_need_no_further_value_from_1_35():
    assert "KAFKA_BROKER_RACK" in environment(render({"racks": {"enabled": True}}, "--kube-version=1.35.0"), "kvorum")


def pod_specs(objects):
    return [item["spec"]["template"]["spec"] for (kind, _), item in objects.items() if kind in ("StatefulSet", "Job")]


def test_the_image_has_the_version_of_the_source():
    def images(values):
        return {spec["containers"][0]["image"] for spec in pod_specs(render(values))}

    version = re.search(r"\n  version: '(.*)'", (ROOT / "meson.build").read_text())[1]
    assert images({}) == {f"kvorum:{version}-compat"}
    assert images({"imageRepository": "images.test:5000/kvorum"}) == {f"images.test:5000/kvorum:{version}-compat"}
    assert images({"image": "images.test/own"}) == {"images.test/own"}
    assert f"image: kvorum:{version}-compat\n" in (ROOT / "deploy/kubernetes.yaml").read_text()


def test_no_job_waits_forever_or_for_an_object_of_its_release():
    assert all(item["spec"].get("activeDeadlineSeconds") for (kind, _), item in render(with_users({"name": "shop"})).items() if kind == "Job")
    objects = render(EVERYTHING)
    for name in ("kvorum-check", "kvorum-check-cluster"):
        spec = objects["Job", name]["spec"]["template"]["spec"]
        sources = [volume.get("secret") or volume["configMap"] for volume in spec["volumes"]]
        sources += [item["valueFrom"]["secretKeyRef"] for item in spec["containers"][0]["env"] if "secretKeyRef" in item.get("valueFrom", {})]
        assert all(source["optional"] for source in sources) and "serviceAccountName" not in spec
    assert str(pod(objects)).count("optional") == 1  # the only optional source is the list of the other nodes
    assert len(pod_specs(render({"checks": {"settings": False, "cluster": False}}))) == 1


def test_additions_reach_every_pod():
    objects = render(EVERYTHING)
    for spec in pod_specs(objects):
        container = spec["containers"][0]
        assert EVERYTHING["extraEnv"][0] in container["env"] and EVERYTHING["extraVolumeMounts"][0] in container["volumeMounts"]
        assert container["resources"]["limits"]["cpu"] == "4"
    spec = pod(objects)["spec"]
    assert [item["name"] for item in spec["initContainers"] + spec["containers"]] == ["prepare", "kvorum", "agent"]
    assert objects["ServiceAccount", spec["serviceAccountName"]]["metadata"]["annotations"] == {"note": ODD}
    assert environment(objects, "kvorum")["KAFKA_SUPER_USERS"] == "User:admin;User:$(POD_NAME): #"
    assert objects["Service", "kvorum-0-external"]["spec"]["externalTrafficPolicy"] == "Local"


def test_a_role_needs_no_keys():
    objects = render({"serviceAccount": {"name": "kafka"}, "bucket": {"s3": {"name": "history", "roleArn": "arn:role"}}})
    for spec in (pod(objects)["spec"], objects["Job", "kvorum-check"]["spec"]["template"]["spec"]):
        [container], [volume] = spec["containers"], spec["volumes"]
        token = f"{container['volumeMounts'][-1]['mountPath']}/{volume['projected']['sources'][0]['serviceAccountToken']['path']}"
        assert {item["name"]: item["value"] for item in container["env"] if item["name"].startswith("AWS_")} == {
            "AWS_ROLE_ARN": "arn:role", "AWS_WEB_IDENTITY_TOKEN_FILE": token}
        assert spec["serviceAccountName"] == "kafka"


def test_the_registry_gets_a_listener_a_service_and_an_opening_in_the_policy():
    objects = render(EVERYTHING)
    assert environment(objects, "kvorum")["KAFKA_KVORUM_REGISTRY_LISTENER"] == "https://0.0.0.0:8081"
    assert "KAFKA_KVORUM_REGISTRY_LISTENER" not in environment(objects, "kvorum-controller")
    [port] = objects["Service", "kvorum-registry"]["spec"]["ports"]
    assert {"name": port["targetPort"], "containerPort": 8081} in pod(objects)["spec"]["containers"][0]["ports"]
    own, *rules = objects["NetworkPolicy", "kvorum"]["spec"]["ingress"]
    assert {port["port"]: rule.get("from") for rule in rules for port in rule["ports"]} == {
        9092: [{"podSelector": {}}], 8081: [{"podSelector": {}}], 8080: EVERYTHING["networkPolicy"]["console"], 9094: None}
    for (kind, _), item in objects.items():
        if kind in ("StatefulSet", "Job"):
            assert own["from"][0]["podSelector"]["matchLabels"].items() <= item["spec"]["template"]["metadata"]["labels"].items()
    assert "8081" not in str(render({"networkPolicy": {"enabled": True}}))


@pytest.mark.parametrize(("values", "host"), [({}, "kvorum.default.svc.cluster.local:8080"), (EVERYTHING, "console.test")], ids=["service", "ingress"])
def test_the_console_accepts_the_names_that_lead_to_it(new_cluster, values, host):
    def status(name):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            connection.request("GET", "/", headers={"Host": name} | ({"Origin": f"https://{host}"} if values else {}))
            return connection.getresponse().status

    [port] = free_ports(1)
    urls = environment(render(values), "kvorum").get("KAFKA_KVORUM_HTTP_ADVERTISED_URLS", "")
    new_cluster(1, {"kvorum.http.listener": f"127.0.0.1:{port}", "kvorum.http.advertised.urls": urls})
    assert [status(name) for name in (host, "kvorum:8080", "kvorum-console.default.svc:8080", "other.test")] == [200, 200, 200, 403]


def test_extra_variables_are_strings():
    kept = [{"name": "TEXT", "value": ODD}, {"name": "FROM", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}]
    typed = {"0": 0, "10000000000": 10**10, "1.5": 1.5, "false": False}
    objects = render({"extraEnv": kept + [{"name": f"V{text}", "value": value} for text, value in typed.items()]})
    for item in kept + [{"name": f"V{text}", "value": text} for text in typed]:
        assert item in pod(objects)["spec"]["containers"][0]["env"]


@pytest.mark.parametrize(("values", "setting"), [
    ({"networkPolicy": {"enabled": True}}, "false"), ({}, None), (AUTH | {"networkPolicy": {"enabled": True}}, None),
    ({"networkPolicy": {"enabled": True}, "config": {"kvorum.http.records.enable": "true"}}, "true")])
def test_a_network_policy_without_logins_keeps_records_from_the_metrics_port(values, setting):
    assert environment(render(values), "kvorum").get("KAFKA_KVORUM_HTTP_RECORDS_ENABLE") == setting
