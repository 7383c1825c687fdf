"""Running brokers with temporary credentials, and with a bucket that has rules."""
import itertools
import os
import re
import time

import pytest
import s3
from aws import SECRET, error
from data import fill, values
from load import wait_until
from mirrors import admin_of
from programs import check_config
from tiers import REMOTE, wait_remote

KEYS = {"rsm.config.storage.aws.access.key.id": "broker", "rsm.config.storage.aws.secret.access.key": SECRET}


def use_web_identity(cloud, folder, token):
    (folder / "next").write_text(token)
    (folder / "next").replace(folder / "token")
    os.environ.update(AWS_WEB_IDENTITY_TOKEN_FILE=str(folder / "token"), AWS_ROLE_ARN="arn:aws:iam::123456789012:role/pod",
                      AWS_ENDPOINT_URL_STS=cloud.url("sts"))


def test_uploads_go_on_through_three_expiries(cloud, new_cluster, tmp_path, note):
    cloud.lifetime = 6
    use_web_identity(cloud, tmp_path, "token-0")
    began = time.time()
    cluster = new_cluster(cloud, 3, "separate-mtls")
    admin = admin_of(cluster)
    admin("backup", "ls")
    admin("topic", "create", "events", "-p", "1", *REMOTE)
    for count in itertools.count(1):
        use_web_identity(cloud, tmp_path, f"token-{count}")
        fill(cluster, "events", [count])
        expired = {key for key, grant in list(cloud.grants.items()) if grant.expires < time.time()}
        wait_remote(cluster, "events")
        uploaders = {r.key_id: r.who for r in cloud.requests if r.method == "PUT" and r.key.endswith(".object")}
        if len({uploaders[key] for key in expired & uploaders.keys()}) >= 3:  # each with another token
            break
        assert count < 100
        time.sleep(1)
    assert values(cluster, "events") == [f"value-{i + 1}" for i in range(count)]
    assert len(cloud.grants) <= 3 * (1 + (time.time() - began) / 2), "a broker's threads do not share their credentials"
    # Only a request that the machine has stalled meets an expiry.
    assert set(cloud.rejected) <= {"ExpiredToken"} and len(cloud.rejected) < len(cloud.grants) / 2
    logs = "".join(node.read_log() for node in cluster.nodes)
    assert "bucket_failing" not in logs and "token-" not in logs and SECRET not in logs
    note(f"{len(cloud.requests)} requests, {len(cloud.grants)} credentials, {len(cloud.rejected)} rejections")


def test_an_outage_of_sts_matters_only_after_the_expiry(cloud, new_cluster, tmp_path):
    cloud.lifetime = 14
    use_web_identity(cloud, tmp_path, "token")
    admin = admin_of(new_cluster(cloud))
    admin("backup", "ls")
    cloud.sts_error = 503, "ServiceUnavailable"
    expiry = max(grant.expires for grant in cloud.grants.values())
    while not cloud.sts_failures:
        assert admin.run("backup", "ls", code=None).returncode == 0 or time.time() > expiry - 1
        time.sleep(0.5)
    wait_until("the cause is shown", lambda: "ServiceUnavailable" in admin.run("backup", "ls", code=None, timeout="5s").stderr
               or re.search("cannot use the bucket.*ServiceUnavailable", admin("status")), pause=1)
    assert time.time() > expiry - 1
    cloud.sts_error = None
    admin("backup", "ls")


def test_a_failed_renewal_is_reported_while_the_bucket_works(cloud, new_cluster, tmp_path):
    keys = tmp_path / ".aws/credentials"
    keys.parent.mkdir()
    keys.write_text(f"[default]\naws_access_key_id=broker\naws_secret_access_key={SECRET}\n")
    cluster = new_cluster(cloud)
    admin = admin_of(cluster)

    def warns():
        admin("backup", "ls")
        return "cannot renew" in admin("status")

    assert not warns()
    away = keys.rename(tmp_path / "away")
    wait_until("the warning", warns, pause=0.5)
    away.rename(keys)
    wait_until("its end", lambda: not warns(), pause=0.5)
    assert cluster.broker(1).read_log().count("event=bucket_renewal_failed") == 1


def test_a_role_from_a_real_server(cloud, tmp_path):
    with s3.Server("minio", tmp_path) as server:
        (tmp_path / ".aws").mkdir()
        (tmp_path / ".aws/config").write_text(f"[default]\nendpoint_url={server.endpoint}\nrole_arn=arn:minio:iam:::role/r\nsource_profile=base\n"
                                              f"[profile base]\naws_access_key_id={s3.ACCESS_KEY}\naws_secret_access_key={s3.SECRET_KEY}\n")
        done = check_config({"rsm.config.storage.s3.bucket.name": s3.BUCKET, "log.dirs": tmp_path / "data"})
    assert done.returncode == 0, done.stderr


def test_uploads_request_the_encryption_and_the_storage_class(cloud, new_cluster):
    cluster = new_cluster(cloud, settings=KEYS | {"kvorum.bucket.sse": "aws:kms", "kvorum.bucket.sse.kms.key.id": "alias/kafka",
                                                  "rsm.config.storage.s3.storage.class": "STANDARD_IA"})
    admin_of(cluster)("topic", "create", "events", "-p", "1", *REMOTE)
    fill(cluster, "events", range(10))
    wait_remote(cluster, "events")
    admin_of(cluster)("backup", "create")
    names = "x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id", "x-amz-storage-class"
    assert {(r.key.endswith(".object"), *map(r.headers.get, names)) for r in cloud.requests if r.method == "PUT"} == {
        (True, "aws:kms", "alias/kafka", "STANDARD_IA"), (False, "aws:kms", "alias/kafka", None)}
    assert not [r for r in cloud.requests if r.method != "PUT" and r.headers.keys() & names]


@pytest.mark.parametrize(("code", "cause"), [("InvalidObjectState", "is archived"), ("RetentionPolicyNotMet", "retention policy"),
                                             ("KMS.DisabledException", "kvorum.bucket.sse"), ("AccountProblem", "may not list")])
def test_a_refusal_is_not_blamed_on_the_credentials(cloud, tmp_path, code, cause):
    cloud.hook = lambda request: error(403, code)
    text = check_config(cloud.settings() | KEYS | {"log.dirs": tmp_path / "data"}).stderr
    assert cause in text and code in text and "rejects the credentials" not in text, text
