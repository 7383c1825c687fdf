"""The value `apply`: its rendered hook runs against a real node, without Kubernetes."""
import os
import subprocess
from pathlib import Path

import pytest
from applying import AS_SUPER_USER, Applier, acl
from chart import AUTH, CHART, ODD, expand, helm, render
from programs import KVORUM


def run_hook(cluster, values):
    objects = render(AUTH | values)
    pod = objects["Job", "kvorum-users"]["spec"]["template"]["spec"]
    [container] = pod["containers"]
    [volume] = [v for v in pod["volumes"] if "configMap" in v]
    [path] = [m["mountPath"] for m in container["volumeMounts"] if m["name"] == volume["name"]]
    for name, text in objects["ConfigMap", volume["configMap"]["name"]]["data"].items():
        Path(cluster.dir, name).write_text(text)
    command = [expand(word, {}).replace(path, cluster.dir) for word in container["command"] + container["args"]]
    env = {"PATH": f"{Path(KVORUM).parent}:{os.defpath}", "KVORUM_BOOTSTRAP": cluster.bootstrap()}
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=200, check=False)
    return done.returncode, done.stdout


def test_an_upgrade_revokes_and_deletes_only_with_consent(new_cluster):
    cluster = new_cluster(1, AS_SUPER_USER)
    state = Applier(KVORUM, cluster).state
    first = {"topics": [{"name": "no", "partitions": 2, "config": {"retention.bytes": 10**10}}],
             "acls": [acl(f"User:{ODD}", "read", "topic:no", unchecked=True)]}
    topic = {("topic", "no", 2, 1), ("config", "no", "retention.bytes", "10000000000")}
    assert run_hook(cluster, {"apply": first})[0] == 0
    assert state() == topic | {("allow", f"User:{ODD}", "no", 2, 3, 3, "*")}
    assert run_hook(cluster, {"apply": first | {"acls": [acl(f"User:{ODD}")]}})[0] == 0
    assert run_hook(cluster, {"apply": "topics: ["})[0] == 2
    deletion = {"apply": "topics:\n  - {name: no, delete: true}\n"}
    status, text = run_hook(cluster, deletion)
    assert (status, "applyAcceptLoss" in text, state()) == (1, True, topic)
    consent = {"applyAcceptLoss": text.partition("applyAcceptLoss=")[2].strip()}
    status, text = helm("template", "kvorum", CHART, values=deletion | {"applyAcceptLoss": True})
    assert (status, consent["applyAcceptLoss"] in text) == (1, True)
    assert run_hook(cluster, {"apply": "topics: [{name: no, config: {retention.ms: 1}}]"} | consent)[0] == 1
    assert run_hook(cluster, deletion | consent)[0] == 0
    assert state() == set()


def test_pruning_revokes_a_deleted_entry(new_cluster):
    cluster = new_cluster(1, AS_SUPER_USER)
    rest = {"x-shared": {"retention.ms": "1d"}, "topics": [{"name": "t", "partitions": 1}]}
    assert run_hook(cluster, {"apply": rest | {"acls": [acl("User:a", "read", "topic:t")]}})[0] == 0
    assert "keeps 1 unlisted ACL" in run_hook(cluster, {"apply": rest})[1]
    assert run_hook(cluster, {"apply": rest, "applyPrune": True})[0] == 0
    assert Applier(KVORUM, cluster).state() == {("topic", "t", 1, 1)}
    Applier(KVORUM, cluster).run("acl", "allow", "User:vendor", "read", "topic:sales.*")
    assert "applyAcceptLoss" in run_hook(cluster, {"apply": rest | {"owns": ["topic:sales.*"]}, "applyPrune": True})[1]


SHOP = AUTH | {"auth": AUTH["auth"] | {"users": [{"name": "shop", "secret": "s", "acls": [{"operations": ["read"], "resources": ["topic:t"]}]}]}}


@pytest.mark.parametrize(("values", "message"), [
    ({"apply": {"topic": []}}, "topics"),
    ({"apply": {"topics": [{"name": False}]}}, "string"),
    ({"apply": {"acls": [acl("User:a")]}}, "auth.enabled"),
    (AUTH | {"apply": "users: [{name: admin, password-file: /p}]"}, "auth sets the password"),
    (AUTH | {"apply": "---\ntopics: []\n---\nusers: [{name: admin, delete: true}]"}, "auth sets the password"),
    (SHOP | {"apply": {"topics": []}, "applyPrune": True}, "applyPrune could remove"),
    (SHOP | {"apply": {"acls": [acl("User:shop")]}}, "both auth.users and apply")])
def test_a_wrong_value_is_refused(values, message):
    status, text = helm("template", "kvorum", CHART, values=values)
    assert status != 0
    assert message in text
