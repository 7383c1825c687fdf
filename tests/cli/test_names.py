"""Names that clients choose stay text in the command's output and in the commands that it suggests."""
import json
import os
import shlex
import subprocess

import wire
from load import wait_until

JOIN_GROUP = 11
NAMES = ["Order Service", "a; echo PASTED", "it's $(echo PASTED) \\", "--all", "a\x1b[2J\nb\t\u202e"]
AWKWARD, SHOWN = NAMES[-1], "a\\x1b[2J\\x0ab\\x09\\xe2\\x80\\xae"


def join(connection, group):
    body = wire.string(group) + (600000).to_bytes(4, "big") + wire.string("") + wire.string(AWKWARD)
    return connection.call(JOIN_GROUP, 0, body + wire.array([wire.string(AWKWARD) + bytes(4)])).take(">h")


def test_names_stay_text(new_shell):
    sh = new_shell(1, {"offsets.topic.num.partitions": 1})
    env = sh.env | {"KVORUM_BOOTSTRAP": sh.cluster.bootstrap(), "PATH": f"{sh.cluster.dir}:{os.environ['PATH']}"}
    with wire.Connection(sh.cluster.broker(1).port) as c:
        wait_until("a coordinator", lambda: c.find_coordinator("g")[0] == wire.NONE, 60)
        for name in NAMES:
            wait_until("the member", lambda name=name: join(c, name) == wire.NONE, 60)
            advice = sh.run(f"kvorum group rm --yes -- {shlex.quote(name)}")[2].split("List them with: ")[1].split("\n")[0]
            pasted = subprocess.run(["bash", "-c", f'kvorum() {{ command kvorum "$1" "$2" -o json "${{@:3}}"; }}; {advice}'],
                                    env=env, capture_output=True, text=True, check=False)
            assert pasted.returncode == 0 and json.loads(pasted.stdout)["groups"][0]["group"] == name, (advice, pasted)

        name = shlex.quote(AWKWARD)
        for line in (f"group describe {name}", "group ls", f"config set group {name} consumer.session.timeout.ms=50000",
                     f"config explain consumer.session.timeout.ms group {name}", f"quota set client:{name} producer_byte_rate=1000",
                     "quota ls"):
            text = sh.out(f"kvorum {line}")
            assert SHOWN in text and not set(text) & set("\x1b\t\u202e"), (line, text)
