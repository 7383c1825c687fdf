"""Connection profiles against a broker with SASL and ACLs."""
import json
import os
import stat
from pathlib import Path

import pytest
from layouts import password

ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin;User:node"}
LOGIN = "--user admin --mechanism PLAIN"
SECRET = password("admin")


def files(sh, home):
    sh.expect("kvorum profile ls -o jsonl", '{"schema_version":1,"profiles":[]}\n')
    sh.expect(f"kvorum profile create prod -b @ {LOGIN} --save-password", "saved profile prod\n", stdin=SECRET.encode() + b"\n")
    path = home / "profiles/prod.properties"
    sh.equal("only the owner has access", [stat.S_IMODE(p.stat().st_mode) for p in (home, path)], [0o700, 0o600])
    sh.write("app-password", password("app").encode())
    sh.out("kvorum profile create app -b @ --user app --mechanism PLAIN --password-file app-password")
    app, prod = json.loads(sh.out("kvorum profile ls -o json"))["profiles"]
    sh.equal("paths become absolute", app["options"]["password-file"], os.path.realpath(sh.cluster.dir) + "/app-password")
    sh.check("ls has no password", prod["saved_password"] and SECRET not in str(prod) + sh.out("kvorum profile ls"), prod)

    sh.expect("kvorum profile create prod -b x", code=1, err="add --force")
    for words, message in {"x": "Add -b", "../x -b h": "not a profile name", "x -b h:port": "not a list of HOST:PORT",
                           "x -b h --tls-ca nowhere": "cannot read nowhere", "x -b h --save-password": "needs --user",
                           "x -b h --password-file app-password": "needs a user"}.items():
        sh.expect(f"kvorum profile create {words}", code=2, err=message)
    sh.equal("a refusal leaves no file", sorted(p.name for p in path.parent.iterdir()), ["app.properties", "prod.properties"])
    sh.expect("kvorum profile use pord", code=3, err='Did you mean "prod"?')

    sh.out("kvorum health --profile prod --wait --timeout 30s")
    sh.out("kvorum topic create orders --profile prod")
    clean = path.read_bytes()
    path.write_bytes(b"\xef\xbb\xbf# mine\r\n\r\n" + clean.replace(b"=", b" = ").replace(b"\n", b"  \r\n"))
    sh.equal("a file saved on Windows", topics(sh, "--profile prod"), ["orders"])
    for name, text, message in (("UTF-16", clean.decode().encode("utf-16"), "UTF-16"),
                                ("a misspelled key", clean.replace(b"user", b"usr"), 'Did you mean "user"?'),
                                ("a password without its key", clean.replace(b"password=", b""), "prod.properties:4")):
        path.write_bytes(text)
        code, out, err = sh.run("kvorum topic ls --profile prod")
        sh.check(f"{name} is refused", code == 2 and message in err and SECRET not in out + err, (code, err))
    path.write_bytes(clean)
    path.chmod(0o644)
    sh.expect("kvorum topic ls --profile prod", code=2, err="chmod 600")
    path.chmod(0o600)

    odd = "a\\b =#ü\tc"
    sh.out("kvorum user set odd --profile prod", stdin=odd.encode())
    sh.out("kvorum profile create odd -b @ --user odd --mechanism SCRAM-SHA-512 --save-password", stdin=odd.encode())
    sh.equal("a password with special characters", topics(sh, "--profile odd"), [])


def topics(sh, flags=""):
    """The super user sees a topic, and other users none."""
    return [topic["name"] for topic in json.loads(sh.out(f"kvorum topic ls -o json {flags}"))["topics"]]


def with_variables(sh, variables, action):
    sh.env |= variables
    try:
        return action()
    finally:
        for name in variables:
            del sh.env[name]


def precedence(sh, closed):
    sh.out("kvorum profile use prod")
    sh.equal("the current profile", topics(sh), ["orders"])
    sh.equal("--profile beats it", topics(sh, "--profile app"), [])
    sh.equal("KVORUM_PROFILE beats it", with_variables(sh, {"KVORUM_PROFILE": "app"}, lambda: topics(sh)), [])
    others = {"KVORUM_PROFILE": "app", "KVORUM_BOOTSTRAP": closed, "KVORUM_USER": "app", "KVORUM_PASSWORD": "wrong", "KVORUM_TLS": "1"}
    sh.equal("--profile beats all variables", with_variables(sh, others, lambda: topics(sh, "--profile prod")), ["orders"])
    with_variables(sh, others, lambda: sh.expect("kvorum topic ls", code=2, err="are both set"))
    sh.equal("a flag beats a profile's value", topics(sh, "--user app --password-file app-password"), [])
    sh.expect("kvorum topic ls --user app", code=2, err="--user needs a password")
    sh.expect(f"kvorum topic ls --profile prod -b {closed}", code=4, err='profile "prod"')
    sh.expect("kvorum topic ls --profile nope", code=2, err='profile "nope" does not exist')

    # With the profile's credentials, these would succeed.
    sh.expect("kvorum topic ls -b @", code=5, err="requires a SASL login")
    with_variables(sh, {"KVORUM_BOOTSTRAP": sh.cluster.bootstrap()}, lambda: sh.expect("kvorum topic ls", code=5))
    with_variables(sh, {"KVORUM_PROFILE": "prod"}, lambda: sh.expect("kvorum topic ls -b @", code=5))
    with_variables(sh, {"KVORUM_PROFILE": "prod"}, lambda: sh.expect("kafka-topics --bootstrap-server @ --list", code=1, err="SASL"))


def plans(sh):
    sh.expect("kvorum topic rm orders", code=2, err=f'using profile "prod" ({sh.cluster.bootstrap()})')
    sh.equal("a JSON plan names the profile", json.loads(sh.out("kvorum topic rm orders --dry-run -o json"))["profile"], "prod")
    sh.expect("kvorum profile rm prod", "removed profile prod\n", err="was the current profile")
    sh.expect("kvorum profile rm prod", code=3)
    sh.out("kvorum profile use app")
    sh.expect("kvorum profile use --none -o jsonl", '{"schema_version":1,"current":null}\n')
    sh.check("none is current", not any(p["current"] for p in json.loads(sh.out("kvorum profile ls -o json"))["profiles"]), "")


@pytest.mark.layouts(["combined-sasl"])
def test_profiles(new_shell, nobody):
    sh = new_shell(1, ACLS | {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512"})
    sh.sets_bootstrap = False
    files(sh, Path(sh.env["XDG_CONFIG_HOME"]) / "kvorum")
    precedence(sh, nobody)
    plans(sh)
