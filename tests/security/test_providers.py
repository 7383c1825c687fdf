"""Config providers in the form that Strimzi generates."""
from pki import PASSWORD
from programs import kvorum
from schema_client import Client

PACKAGE = "org.apache.kafka.common.config.provider."
BROKER_RESOURCE = 4
PLACEHOLDER = "${strimzienv:CERTS_STORE_PASSWORD}"


def test_providers_serve_the_node_and_no_client(new_cluster, tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("CERTS_STORE_PASSWORD", PASSWORD)
    monkeypatch.setenv("LIMIT", "500")
    (tmp_path / "rack.id").write_text("zone-b\n")
    cluster = new_cluster(start=False)
    broker = cluster.broker(1)
    cluster.configure(broker, {
        "config.providers": "strimzienv,strimzisecrets,strimzifile,strimzidir",
        "config.providers.strimzienv.class": PACKAGE + "EnvVarConfigProvider",
        "config.providers.strimzienv.param.allowlist.pattern": ".*",
        "config.providers.strimzisecrets.class": "io.strimzi.kafka.KubernetesSecretConfigProvider",
        "config.providers.strimzifile.class": PACKAGE + "FileConfigProvider",
        "config.providers.strimzifile.param.allowed.paths": tmp_path,
        "config.providers.strimzidir.class": PACKAGE + "DirectoryConfigProvider",
        "config.providers.strimzidir.param.allowed.paths": tmp_path,
        "broker.rack": f"${{strimzidir:{tmp_path}:rack.id}}",
        "kvorum.create.topics.separator": PLACEHOLDER,  # stands for a secret in a key that is no password
        "listener.name.client.ssl.keystore.location": broker.identity.pkcs12(),
        "listener.name.client.ssl.keystore.password": PLACEHOLDER,
        "listener.name.client.ssl.keystore.type": "PKCS12",
    })
    cluster.start()
    cluster.wait_running()
    cluster.connect().close()
    client = Client(broker.open_port)
    assert [b["rack"] for b in client.request("Metadata", topics=[])["brokers"]] == ["zone-b"]

    described = client.request("DescribeConfigs", include_synonyms=True, resources=[
        {"resource_type": BROKER_RESOURCE, "resource_name": "1", "configuration_keys": None}])
    assert PASSWORD not in repr(described)
    assert [c["is_sensitive"] for c in described["results"][0]["configs"] if c["name"] == "kvorum.create.topics.separator"] == [True]
    # Expanded, this value would be valid.
    result = kvorum("config", "set", "broker", "1", "max.connections=${strimzienv:LIMIT}", "-b", f"{broker.host}:{broker.open_port}")
    assert (result.returncode, "${strimzienv:LIMIT}" in result.stderr) == (1, True), result.stderr
    assert PASSWORD not in cluster.log()
