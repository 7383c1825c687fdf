"""Kvorum and botocore get the same variables and files, and must choose the same server and identity.

Requests go only to the servers of aws.py. Choices of other hosts are compared as text, without a request."""
import os
import re
import subprocess
from urllib.parse import urlsplit

import botocore.config
import botocore.loaders
import botocore.session
import pytest
from aws import SECRET
from botocore.exceptions import BotoCoreError
from botocore.httpsession import URLLib3Session
from botocore.utils import ContainerMetadataFetcher
from programs import BUILD, check_config

LOADER = botocore.loaders.create_loader()  # shared, because it is slow
ARN = "arn:aws:iam::123456789012:role/"
ENV = f"AWS_ACCESS_KEY_ID=env AWS_SECRET_ACCESS_KEY={SECRET} "
WEB = f"AWS_WEB_IDENTITY_TOKEN_FILE=token AWS_ROLE_ARN={ARN}pod "
AGENT = "AWS_CONTAINER_CREDENTIALS_FULL_URI={agent}/agent?id=1 "
INSTANCE = "AWS_EC2_METADATA_DISABLED=false AWS_EC2_METADATA_SERVICE_ENDPOINT={agent} "
SERVICES = "services = store|[services store]|sts =|  endpoint_url = {sts}|s3 =|  endpoint_url = {store}|"
ROLE = f"role_arn = {ARN}writer|"
AIVEN = "rsm.config.storage.aws."


def keys(name):
    return f"aws_access_key_id = {name}|aws_secret_access_key = {SECRET}|"


@pytest.fixture
def arrange(cloud, tmp_path, monkeypatch):
    """arrange(variables, config, credentials): the files continue [default], `|` ends a line, and {NAME} is a server.

    Unless `offline`, each profile begins with the server `main`, so that no mistake leads to a default host."""
    send = URLLib3Session.send

    def send_to_own_server(session, request):
        if urlsplit(request.url).netloc not in [urlsplit(cloud.url(name)).netloc for name in cloud.servers]:
            pytest.fail(f"botocore would request {request.url}")
        return send(session, request)

    def expand(text):
        return re.sub(r"{(\w+)}", lambda found: cloud.url(found[1]), text).replace("|", "\n")

    def write(variables="", config="", credentials="", offline=False):
        config = "[default]|" + ("" if "region =" in config else "region = us-east-1|") + config
        (tmp_path / ".aws/config").write_text(expand(config if offline else re.sub(r"\[(default|profile).*?]", r"\g<0>|endpoint_url = {main}", config)))
        (tmp_path / ".aws/credentials").write_text(expand("[default]|" + credentials))
        os.environ.update(word.split("=", 1) for word in expand(variables).split())

    monkeypatch.setattr(URLLib3Session, "send", send_to_own_server)
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".aws").mkdir()
    (tmp_path / "token").write_text("j.w+t")
    return write


def client(service="s3", profile=None, **options):
    session = botocore.session.Session(profile=profile)
    session.register_component("data_loader", LOADER)
    return session.create_client(service, config=botocore.config.Config(signature_version="v4", retries={"max_attempts": 0}), **options)


def check(settings=None, code=0):
    done = check_config({"rsm.config.storage.s3.bucket.name": "bucket", "log.dirs": "data"} | (settings or {}))
    text = done.stdout + done.stderr
    assert done.returncode == code and SECRET not in text, text
    return text


def choices(cloud):
    return [f"{r.who} at {r.server} in {r.region}".removesuffix(" in us-east-1").removesuffix(" at main") for r in cloud.requests]


SAME = {
    "services": ("env at store in fr-par", ENV, "region = fr-par|" + SERVICES),
    "services-without-s3": ("env", ENV, "services = x|[services x]|sqs =|  endpoint_url = {other}"),
    "variable-over-services": ("env at other", ENV + "AWS_ENDPOINT_URL={other}", SERVICES),
    "s3-variable-first": ("env at s3", ENV + "AWS_ENDPOINT_URL={other} AWS_ENDPOINT_URL_S3={s3}", SERVICES),
    "credentials-file-over-config": ("file at other in r2", "", "region = r1|" + keys("config"), "region: r2|endpoint_url={other}|" + keys("file")),
    "endpoint-over-variants": ("env", ENV + "AWS_USE_FIPS_ENDPOINT=true", "use_dualstack_endpoint = true"),
    "address-is-never-virtual": ("env", ENV, "s3 =|  addressing_style = virtual"),
    "region-variable": ("env at main in r3", ENV + "AWS_DEFAULT_REGION=r3", "region = r1"),
    "quoted-profile": ("work", "AWS_DEFAULT_PROFILE=work", keys("config") + '[profile "work"]|' + keys("work")),
    "session-token": ("env t1", ENV + "AWS_SESSION_TOKEN=t1"),
    "security-token": ("env t2", ENV + "AWS_SESSION_TOKEN=t1 AWS_SECURITY_TOKEN=t2"),
    "profile-token": ("file t3", "", "", keys("file") + "aws_session_token = t3"),
    "variables-first": ("env", ENV + WEB + AGENT + "AWS_PROFILE=default", ROLE + "source_profile = default", keys("file")),
    "web-identity": ("j.w+t >main> pod", WEB),
    "web-identity-over-keys": ("j.w+t >sts> pod me", WEB + AGENT + "AWS_ROLE_SESSION_NAME=me AWS_ENDPOINT_URL_STS={sts}", "", keys("file")),
    "web-identity-in-profile": ("j.w+t >sts> writer at store", "", ROLE + "web_identity_token_file = token|" + SERVICES),
    "role-with-own-keys": ("file >main> writer", "", ROLE + "source_profile = default", keys("file")),
    "role-over-web-identity": ("base t >main> writer me x=1 1800", WEB, ROLE + "source_profile = base|role_session_name = me|external_id = x=1|"
                               "duration_seconds = 1800", "[base]|aws_session_token = t|" + keys("base")),
    "role-chain": ("base >main> hop >main> writer", "", ROLE + f"source_profile = hop|[profile hop]|role_arn = {ARN}hop|source_profile = base",
                   "[base]|" + keys("base")),
    "role-chain-ends-at-keys": ("hop >main> writer", "", ROLE + f"source_profile = hop|[profile hop]|role_arn = {ARN}hop|" + keys("hop")),
    "role-from-web-identity": ("j.w+t >main> hop >main> writer", WEB,
                               ROLE + f"source_profile = hop|[profile hop]|role_arn = {ARN}hop|web_identity_token_file = token"),
    "role-from-container": ("container None >main> writer", AGENT, ROLE + "credential_source = EcsContainer"),
    "role-from-instance": ("instance >main> writer", INSTANCE, ROLE + "credential_source = Ec2InstanceMetadata"),
    "container": ("container word", AGENT + INSTANCE + "AWS_CONTAINER_AUTHORIZATION_TOKEN=word"),
    "container-token-file": ("container j.w+t", AGENT + "AWS_CONTAINER_AUTHORIZATION_TOKEN=word AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=token"),
    "keys-over-container": ("config", AGENT, keys("config")),
    "keys-over-process": ("file", "", "credential_process = false", keys("file")),
    "instance": ("instance", INSTANCE),
}


@pytest.mark.parametrize("case", SAME)
def test_the_same_server_and_identity(cloud, arrange, case):
    arrange(*SAME[case][1:])
    client().list_objects_v2(Bucket="bucket")
    check()
    assert choices(cloud) == [SAME[case][0]] * 2


def test_a_profile_in_the_settings_overrides_the_environment(cloud, arrange):
    arrange(ENV + WEB, "[profile vault]|region = us-east-1|" + ROLE + "credential_source = Environment")
    client(profile="vault").list_objects_v2(Bucket="bucket")
    check({"kvorum.bucket.aws.profile": "vault"})
    assert choices(cloud) == ["env >main> writer"] * 2


REFUSED = {
    "quoted-region": (".aws/config must be a name", ENV, 'region = "eu-west-1"'),
    "missing-services": ("[services absent]", ENV, "services = absent"),
    "role-without-source": ("needs either source_profile", "", ROLE, keys("file")),
    "role-loop": ("loop", "", ROLE + "source_profile = b|[profile b]|source_profile = default|" + ROLE),
    "missing-source-profile": ("has no credentials", AGENT, ROLE + "source_profile = absent"),
    "unknown-credential-source": ("credential_source in", AGENT, ROLE + "credential_source = Pod"),
    "token-without-role": ("AWS_WEB_IDENTITY_TOKEN_FILE needs a role", "AWS_WEB_IDENTITY_TOKEN_FILE=token", "", keys("file")),
    "missing-token": ("absent cannot be read", WEB + "AWS_WEB_IDENTITY_TOKEN_FILE=absent", "", keys("file")),
    "missing-profile": ("the profile absent", AGENT + "AWS_PROFILE=absent AWS_ENDPOINT_URL={main}"),
    "half-a-key": ("secret is missing", AGENT, keys("config"), "aws_access_key_id = file"),
    "nothing": ("there are no S3 credentials",),
}


@pytest.mark.parametrize("case", REFUSED)
def test_both_refuse(cloud, arrange, case):
    arrange(*REFUSED[case][1:])
    with pytest.raises((BotoCoreError, FileNotFoundError)):
        client().list_objects_v2(Bucket="bucket")
    assert REFUSED[case][0] in check(code=2)
    assert not cloud.requests


@pytest.mark.parametrize("lines", ["credential_process = true", "sso_role_name = r", "login_session = s",
                                   "mfa_serial = 1|source_profile = default|" + ROLE], ids=lambda lines: lines.split()[0])
def test_an_unsupported_source_is_not_passed_over(cloud, arrange, lines):
    arrange(AGENT, keys("config") + lines)
    assert f"{lines.split()[0]} in the profile default" in check(code=2)
    assert not cloud.requests


@pytest.mark.parametrize(("status", "word", "code"), [(400, "InvalidIdentityToken", 2), (503, "ServiceUnavailable", 1)])
def test_a_failure_of_sts_is_named(cloud, arrange, status, word, code):
    arrange(WEB, "", keys("file"))
    cloud.sts_error = status, word
    text = check(code=code)
    assert word in text and ARN + "pod" in text and "j.w" not in text and not cloud.requests


# ---- hosts that are only compared


def choose(bucket="bucket", code=0):
    done = subprocess.run([BUILD / "tests/unit/server/bucket_choice", f"s3://{bucket}"], capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout
    return done.stdout.splitlines()


FIPS, DUAL = "AWS_USE_FIPS_ENDPOINT=true ", "AWS_USE_DUALSTACK_ENDPOINT=true "


@pytest.mark.parametrize(("region", "variables", "config"), [
    *((region, variables, "") for region in ("us-east-2", "us-gov-west-1") for variables in ("", FIPS, DUAL, FIPS + DUAL)),
    *((region, variables, "") for variables in ("", DUAL) for region in (
        "cn-north-1", "eusc-de-east-1", "us-iso-east-1", "us-isob-east-1")),
    ("us-isof-south-1", "", ""), ("eu-isoe-west-1", "", ""),
    ("us-east-2", "", "use_fips_endpoint = True|s3 =|  use_dualstack_endpoint = true"),
    ("us-east-2", "AWS_USE_FIPS_ENDPOINT=false", "use_fips_endpoint = true|s3 =|  addressing_style = path"),
    ("us-east-2", "AWS_ENDPOINT_URL=https://s3.example AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true", ""),
    ("fr-par", "AWS_ENDPOINT_URL=https://s3.example", ""),
    ("fr-par", "AWS_ENDPOINT_URL=https://s3.example", "s3 =|  addressing_style = virtual")])
def test_the_same_hosts(arrange, region, variables, config):
    class Unsent(Exception):
        pass

    def stop(request, **_):
        raise Unsent(urlsplit(request.url))

    def url_of(service, operation, **arguments):
        made = client(service, aws_access_key_id="id", aws_secret_access_key=SECRET)
        made.meta.events.register("before-send", stop)
        with pytest.raises(Unsent) as caught:
            getattr(made, operation)(**arguments)
        return caught.value.args[0]

    arrange(WEB + variables, f"region = {region}|{config}", offline=True)
    sts = url_of("sts", "get_caller_identity")
    for bucket in "bucket", "with.dots":
        s3 = url_of("s3", "list_objects_v2", Bucket=bucket)
        assert choose(bucket) == [f"{s3.scheme}://{s3.hostname}", sts.hostname, ""]


def test_the_same_container_service(arrange):
    arrange("AWS_CONTAINER_CREDENTIALS_FULL_URI=http://agent.example/id", offline=True)
    with pytest.raises(ValueError, match="Unsupported host"):
        ContainerMetadataFetcher()._validate_allowed_url(os.environ["AWS_CONTAINER_CREDENTIALS_FULL_URI"])
    assert "must use https" in choose(code=2)[0]
    arrange("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=/v2/id", offline=True)
    assert choose()[2] == ContainerMetadataFetcher().full_url("/v2/id")


@pytest.mark.parametrize(("variables", "config", "named"), [
    (WEB + "AWS_STS_REGIONAL_ENDPOINTS=legacy", "", "AWS_STS_REGIONAL_ENDPOINTS"), (ENV + "AWS_PROFILE=absent", "", "AWS_PROFILE"),
    (ENV, "s3 =|  use_accelerate_endpoint = true", "use_accelerate_endpoint"), (ENV, "s3 =|  endpoint_url = {main}", "s3.endpoint_url")])
def test_no_default_host_replaces_the_one_that_was_meant(arrange, variables, config, named):
    arrange(variables, config, offline=True)
    assert named in choose(code=2)[0]


# ---- the keys of Aiven's plug-in


@pytest.mark.parametrize(("settings", "who"), [
    ({"credentials.file": "keys"}, "rotated t"), ({"access.key.id": "set", "secret.access.key": SECRET, "session.token": "t"}, "set t"),
    ({"credentials.provider.class": "software.amazon.awssdk.auth.credentials.ContainerCredentialsProvider"}, "container None")])
def test_the_plug_ins_credentials_are_used(cloud, arrange, tmp_path, settings, who):
    arrange(AGENT, "", keys("file"))
    (tmp_path / "keys").write_text(f"{AIVEN}access.key.id=rotated\naws.secret.access.key={SECRET}\naws.session.token=t\n")
    text = check({AIVEN + key: value for key, value in settings.items()})
    assert choices(cloud) == [who] and "no effect" not in text


@pytest.mark.parametrize("key", ["aws.session.token", "aws.sts.role.arn", "aws.credentials.provider.class", "s3.endpoint", "s3.storage.class"])
def test_the_plug_ins_other_choices_are_refused(cloud, arrange, key):
    arrange(ENV)
    assert key in check({f"rsm.config.storage.{key}": "GLACIER"}, code=2)


def test_ignored_keys_are_named(arrange):
    arrange(ENV)
    ignored = ["rsm.config.chunk.size", "remote.log.storage.manager.class.path", AIVEN + "checksum.check.enabled",
               "rsm.config.storage.s3.api.call.timeout", "listener.name.plaintext.num.network.threads"]
    text = check(dict.fromkeys([*ignored, "rsm.config.key.prefx"], "1"))
    assert f"no effect here: {', '.join(ignored)}" in text and "Did you mean rsm.config.key.prefix?" in text, text
