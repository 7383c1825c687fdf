"""Every command either only reads, or takes --dry-run and then changes nothing, even with --yes.

Each line runs where it has something to change, and must succeed: a refusal would prove nothing.
"""
import json
import re
import shutil
from pathlib import Path

import log_dirs
from applications import Transactions
from load import wait_until

READS = {
    "status", "health", "top", "events", "node can-stop", "quorum status", "quorum replication", "feature ls", "topic ls",
    "topic describe", "topic sizes", "trash ls", "config get", "config explain", "schema ls", "schema get", "schema check",
    "schema verify", "group ls",
    "group describe", "txn ls", "txn describe", "txn find-hanging", "profile ls", "user ls", "acl ls", "acl check", "quota ls", "dir ls",
    "client ls",
    "stray ls", "log dump", "mirror ls", "mirror status", "backup ls", "backup status", "backup verify", "backup folders",
    "doctor", "cert check", "export", "version", "completion", "man", "help",
}
RUNS_BROKERS = {"server", "demo"}
DATA = {
    "topic create": "new", "topic alter": "t -p 2 -c retention.ms=1", "topic trim": "t --before-time now", "topic rm": "t",
    "topic restore": "gone", "trash rm": "gone", "config set": "topic t retention.ms=1", "config unset": "topic t segment.ms",
    "produce": "t", "consume": "t -e -G g", "perf": "load -p 1 -n 1",
    "group reset": "g --to-latest", "group rm": "g", "group rm-offsets": "g t", "txn abort": "open",
    "schema add": "new s.avsc", "schema rm": "s", "schema config": "--compatibility none --mode readonly",
    "user set": "bob", "user rm": "alice", "quota set": "user:bob fetch=1M", "quota rm": "user:alice",
    "client disconnect": "client:faults",
    "acl allow": "User:bob read topic:t", "acl deny": "User:bob write topic:t", "acl rm": "User:alice",
    "apply": "a.yaml --accept-loss",
    "stray restore": "purged", "stray rm": "",
    # These two have nothing to do here. tests/upgrade and tests/recovery run them where they have.
    "feature upgrade": "", "log repair": "t:0 --accept-loss",
}
NODES = {
    "rebalance": "", "node drain": "1", "node remove": "3", "leader elect": "", "leader move": "t:0 --to 1",
    "quorum add": "3", "quorum remove": "2",
}
DISKS = {"dir move": "1 {dir}/b t", "dir cordon": "1 {dir}/a", "dir uncordon": "1 {dir}/c", "dir remove": "1 {dir}/d --force"}
MIRRORS = {
    "mirror create": "new --source {source} --topics other --groups other --start -1h", "mirror alter": "m --throttle 1M",
    "mirror pause": "m", "mirror resume": "idle", "mirror promote": "m", "mirror failover": "m", "mirror reverse": "m",
    "mirror recopy": "m t", "mirror rm": "idle", "mirror verify": "m",
}
BACKUPS = {
    "backup create": "", "backup restore": "--latest --topic t --as old --until now", "backup rm": "1",
    "backup copy": "--latest --from {dir}/bucket --to {dir}/vault",
}
FILES = {
    "profile create": "new -b @", "profile use": "p", "profile rm": "p", "dir replace": "disk",
    "quorum recover": "-c node1.properties",
    "format": "--d fresh -S SCRAM-SHA-512=[name=a,password=b]",
}
SETUP = {"init": "a b c --dir new", "install": "made/hosts/a --to etc", "cert renew": "--new-ca --dir made", "cert issue": "app --dir made"}
REJOIN = {"quorum rejoin": "-c node2.properties"}
ELSEWHERE = {"backup new-folder"}  # tests/tiering/test_folder.py has the outdated folder that it needs
CHANGES = DATA | NODES | DISKS | MIRRORS | BACKUPS | FILES | SETUP | REJOIN
VOLATILE = re.compile(r"(^|_)(age|behind|per|lag_ms|stuck_ms|lag_records|lag_bytes|time_left|size|copied|progress)(_|$)")


def prepare(sh, *lines):
    for line in lines:
        sh.out(f"kvorum {line} --timeout 60s", b"input\n")


def show(sh, *lines):
    def steady(members):
        return {key: value for key, value in members.items() if not VOLATILE.search(key)}
    return {line: json.loads(sh.out(f"kvorum {line} -o json --timeout 60s"), object_hook=steady) for line in lines}


def files(folder):
    return {path: path.is_file() and not path.is_symlink() and path.read_bytes() for path in Path(folder).rglob("*")}


def walk(sh, commands, state, **values):
    before = state()
    for command, words in commands.items():
        page = sh.out(f"kvorum {command} --help")
        flags = " ".join(flag for flag in ("--yes", "--timeout 60s") if re.search(rf"^ +(-., )?{flag.split()[0]} ", page, re.MULTILINE))
        assert sh.out(f"kvorum {command} {words.format(dir=sh.cluster.dir, **values)} --dry-run {flags}", b"input\n"), command
    assert state() == before


def test_every_command_reads_or_has_a_dry_run(new_shell):
    sh = new_shell(1, start=False)
    commands = set()
    for noun in sh.out("kvorum completion -- ''").split():
        verbs = re.findall(rf"^  ({noun} [a-z-]+) ", sh.out("kvorum help"), re.MULTILINE)
        commands.update(verbs or [noun])
    changing = commands - READS - RUNS_BROKERS
    assert [command for command in sorted(changing) if "--dry-run" not in sh.out(f"kvorum {command} --help")] == []
    assert changing == set(CHANGES) | ELSEWHERE


def test_dry_runs_on_data(new_shell, registry):
    sh = new_shell(1, registry | {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                  "super.users": "User:ANONYMOUS", "kvorum.http.client.listener": "PLAINTEXT"})
    sh.write("s.avsc", b'"string"')
    sh.write("a.yaml", b"{topics: [{name: new}, {name: t, partitions: 2}], users: [{name: alice, delete: true}]}")
    prepare(sh, "topic create t gone busy -p 1 -c segment.ms=1d", "produce t", "produce gone", "topic rm gone --yes", "schema add s s.avsc",
            "group reset g --topic t --to-earliest --yes", "user set alice", "acl allow User:alice read topic:t",
            "quota set user:alice fetch=1M")
    data = Path(sh.cluster.broker(1).dir)
    shutil.copytree(data / "t-0", data / f"purged-0.{1:032x}-stray")
    Transactions(sh.cluster, "busy", "open").write("v")
    connection = sh.cluster.broker(1).connect()

    def state():
        connection.api_versions()
        return (show(sh, "topic describe t", "group describe g", "txn ls", "schema ls", "schema config", "user ls", "acl ls", "quota ls",
                     "stray ls"), sh.out("kvorum completion -- consume --timeout 60s ''"), "gone" in sh.out("kvorum trash ls"))
    walk(sh, DATA, state)
    sh.expect("kvorum produce missing --value v --dry-run", code=3)
    sh.write("s.avsc", b'"int"')
    for line, code in {"topic create t": 1, "group rm missing": 3, "acl rm User:bob": 3, "user rm bob": 3, "profile rm missing": 3,
                       "schema add s s.avsc": 1, "schema config --mode wrong": 2, "dir replace node1": 1,
                       "acl allow User:bob read topic:t --host 10.0.0.0/33": 1}.items():
        assert sh.run(f"kvorum {line} --dry-run")[0] == sh.run(f"kvorum {line} {'--yes' * line.startswith('group')}")[0] == code, line


def test_dry_runs_on_nodes(new_shell):
    sh = new_shell(3, {"auto.leader.rebalance.enable": "false"})
    with sh.cluster.broker(1).connect() as client:
        client.request("CreateTopics", timeout_ms=60000, topics=[{
            "name": "t", "num_partitions": -1, "replication_factor": -1,
            "assignments": [{"partition_index": p, "broker_ids": [1, 2]} for p in range(3)]}])
    sh.cluster.stop_nodes([sh.cluster.broker(1)], 60)
    sh.cluster.broker(1).start()
    prepare(sh, "health --wait", "quorum remove 3 --yes", "health --wait")

    def state():
        topic, configs = show(sh, "topic describe t", "config get broker 1").values()
        return [(p["leader"], p["replicas"]) for p in topic["topics"][0]["partitions"]], configs
    assert sh.out("kvorum leader elect t:0,1 --dry-run").count("planned") == 2
    walk(sh, NODES, state)
    (quorum,) = show(sh, "quorum replication").values()
    assert [r["node_id"] for r in quorum["replicas"] if r["status"] == "Observer"] == [3]


def test_dry_runs_on_disks(new_shell):
    sh = new_shell(1, start=False)
    broker = sh.cluster.broker(1)
    paths = [f"{sh.cluster.dir}/{name}" for name in "abcd"]
    log_dirs.configure(broker, paths)
    broker.start()
    prepare(sh, "health --wait", f"dir cordon 1 {paths[2]}", f"dir cordon 1 {paths[3]}", "topic create t -p 2")
    sh.cluster.stop()
    shutil.rmtree(paths[3])
    broker.start()
    prepare(sh, "health --local --wait", "produce t:0", "produce t:1")
    walk(sh, DISKS, lambda: (show(sh, "config get broker 1"), [sorted(Path(path).glob("t-*")) for path in paths],
                             sh.out("kvorum dir ls").count("offline")))


def test_dry_runs_on_mirrors(new_shell):
    sh, source = new_shell(1), new_shell(1)
    address = source.cluster.bootstrap()
    prepare(source, "topic create t other -p 1", "produce t")
    prepare(sh, f"mirror create m --source {address} --topics t --groups t --yes",
            f"mirror create idle --source {address} --topics none --groups none --force --yes", "mirror pause idle")
    wait_until("the copy has caught up", lambda: "caught" in sh.out("kvorum mirror ls") and sh.run("kvorum consume t -e")[1])
    assert sh.run("kvorum mirror rm m --dry-run")[0] == 1
    walk(sh, MIRRORS, lambda: [show(side, "mirror ls", "topic ls", "trash ls") for side in (sh, source)], source=address)


def test_dry_runs_on_backups(new_shell):
    sh = new_shell(1, start=False)
    bucket, vault = Path(sh.cluster.dir, "bucket"), Path(sh.cluster.dir, "vault")
    bucket.mkdir()
    vault.mkdir()
    sh.cluster.broker(1).write_config({"kvorum.bucket.dir": bucket})
    sh.cluster.start()
    prepare(sh, "health --wait", "topic create t -p 1", "produce t", "backup create")
    walk(sh, BACKUPS, lambda: (show(sh, "backup ls", "backup folders", "topic ls"), files(vault)))


def test_dry_runs_on_the_setup(new_shell):
    sh = new_shell(1, start=False)
    sh.out("kvorum init a b c --dir made")
    walk(sh, SETUP, lambda: (files(sh.cluster.dir), sh.out("kvorum profile ls")))


def test_dry_runs_on_files(new_shell):
    sh = new_shell(3)
    sh.out("kvorum profile create p -b @")
    sh.cluster.stop()
    walk(sh, FILES, lambda: files(sh.cluster.dir))
    sh.out("kvorum quorum recover -c node1.properties --yes")
    sh.cluster.broker(1).start()
    prepare(sh, "health --local --wait -b @")
    walk(sh, REJOIN, lambda: files(sh.cluster.broker(2).dir))
