"""The nodes' Secret gets a certificate of another CA, as when cert-manager renews its CA with a new key."""

import ssl
import time
import urllib.request

import pytest
from installation import BROKERS, Recovery, container_status
from pki import Authority

pytestmark = pytest.mark.long
REFUSES = "keeps its previous certificates"


def update(cluster, path, change):
    """Applies the change, and then touches each pod, so that its kubelet updates the volumes now and not within a minute."""
    cluster.namespace.call("PATCH", path, change)
    for name in BROKERS:
        cluster.namespace.call("PATCH", f"pods/{name}", {"metadata": {"annotations": {"touched": str(time.time())}}})


def reload(cluster, path, change):
    def reloads():
        return [cluster.kubectl("logs", name).count("event=certificate_reloaded listener=CONTROLLER") for name in BROKERS]

    before = reloads()
    update(cluster, path, change)
    cluster.wait("every pod reloads", lambda: all(now > then for now, then in zip(reloads(), before, strict=True)))


def scrape_unverified(cluster, name):
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    return opener.open(f"https://{cluster.pod(name)['status']['podIP']}:8080/metrics/certificates").read().decode()


def test_a_bundle_changes_the_ca_without_an_outage(cluster, note):
    old, new = cluster.secure(), Authority.with_key_id(cluster.dir)
    both = cluster.client_settings["ssl.ca.location"] = cluster.dir / "both.crt"
    both.write_text(old.cert.read_text() + new.cert.read_text())
    tls = cluster.release.values["tls"] | {"caBundle": "trust"}
    cluster.namespace.call("POST", "configmaps", {"metadata": {"name": "trust"}, "data": {"ca.crt": new.cert.read_text()}})
    assert "cannot use these settings" in cluster.release.refusal(tls=tls)
    cluster.namespace.call("PATCH", "configmaps/trust", {"data": {"ca.crt": old.cert.read_text()}})
    cluster.apply(tls=tls)
    load = cluster.start_load()

    reload(cluster, "configmaps/trust", {"data": {"ca.crt": both.read_text()}})
    reload(cluster, "secrets/kvorum-tls", {"stringData": cluster.certificate_of(new)})
    reload(cluster, "configmaps/trust", {"data": {"ca.crt": new.cert.read_text()}})
    note(f"longest pause during the change {load.gap_ms() / 1000:.1f} s")
    cluster.replace("kvorum-1")
    cluster.kvorum("health", "--wait")
    cluster.apply()  # the hooks work
    assert REFUSES not in cluster.kvorum("status")
    note(cluster.verdict(load))


def test_nodes_that_refuse_a_new_ca_say_so_and_take_it_together(cluster):
    cluster.secure()
    cluster.apply()
    cluster.kvorum("health", "--wait")
    cluster.kvorum("topic", "create", "kept")
    cluster.kvorum("produce", "kept", stdin="one\n")
    assert scrape_unverified(cluster, "kvorum-1") == ""

    update(cluster, "secrets/kvorum-tls", {"stringData": cluster.certificate_of(Authority.with_key_id(cluster.dir))})
    cluster.wait("every node refuses", lambda: all("certificate_reload_failed" in cluster.kubectl("logs", name) for name in BROKERS))
    assert REFUSES in cluster.kvorum("status")
    cluster.kvorum("node", "can-stop", "0")  # as preStop asks
    assert scrape_unverified(cluster, "kvorum-1") == 'kvorum_certificate_refused{node_id="1"} 1\n'

    cluster.may_restart.update(BROKERS)
    Recovery(cluster, "Refused certificates").run_rest()
    cluster.wait("the restarts", lambda: all(container_status(cluster.pod(name))["restartCount"] for name in BROKERS))
    cluster.wait_for_rollout()
    cluster.kvorum("health", "--wait")
    assert REFUSES not in cluster.kvorum("status") and scrape_unverified(cluster, "kvorum-1") == ""
    assert cluster.kvorum("consume", "kept", "-O", "beginning", "-e") == "one\n"
    cluster.apply()  # the hooks work again
