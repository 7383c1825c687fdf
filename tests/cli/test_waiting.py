"""What producers and consumers say when they cannot go on."""
import json
import os
import re
import select

from load import wait_until
from shell import WAIT_S


def says(sh, name, process, *parts):
    """The running process prints all parts on stderr."""
    text = ""
    while not all(part in text for part in parts) and select.select([process.stderr], [], [], WAIT_S / 3)[0]:
        if not (more := os.read(process.stderr.fileno(), 65536)):
            break
        text += more.decode()
    sh.check(name, all(part in text for part in parts) and process.poll() is None, text)


def test_sizes_and_names(new_shell):
    sh = new_shell(1)
    sh.expect("kvorum produce ordres", err='created topic "ordres" with 1 partition,', stdin=b"x\n")
    sh.equal("an existing topic is not mentioned", sh.run("kvorum produce ordres", b"x\n"), (0, "", ""))
    record = b"x" * 2_000_000
    code, _, err = sh.run("kvorum produce ordres", record)
    found = re.search(r"the record takes 2000\d{3} bytes, .* max.message.bytes of 1048588 .*: (kvorum config set .*)", err)
    sh.check("an oversized record", code == 1 and found and "retry" not in err, err)
    sh.out(found[1])
    sh.expect("kvorum produce ordres", stdin=record)


def test_full_disk(new_shell, bench):
    volume = bench.volume("waiting", 64)
    sh = new_shell(1, {"log.dirs": f"{volume.path}/data", "kvorum.reserve.bytes": 4 << 20, "offsets.topic.num.partitions": 1})
    sh.out("kvorum produce ordres", b"x\n")
    volume.fill()
    wait_until("the disk to count as full", lambda: sh.run("kvorum produce ordres --timeout 500ms", b"x" * 500_000)[0] != 0)
    member = sh.start("kvorum consume ordres -G billing")
    code, _, err = sh.run("kvorum perf ordres -n 5 --timeout 1s -q")
    sh.check("perf names the full disk", code == 1 and "is full" in err, err)
    says(sh, "a member says why it cannot join", member, 'group "billing"', "is full")


def test_no_leader(new_shell):
    sh = new_shell(3)
    sh.out("kvorum topic create lonely -p 3 -r 1")
    sh.cluster.broker(3).kill()
    index = wait_until("a partition without a leader", lambda: re.search(r"lonely-(\d)", sh.run("kvorum health")[1]))[1]
    reader = sh.start("kvorum consume lonely --timeout 10m")
    code, _, err = sh.run(f"kvorum produce lonely -p {index} --timeout 2s", b"x\n")
    sh.check("produce names the missing leader", code == 1 and "has no leader" in err and "Start node 3" in err, err)
    says(sh, "a consumer names the missing leader", reader, f"lonely-{index} has no leader", "Start node 3")


def test_bucket_outage(new_shell, tmp_path):
    bucket = tmp_path / "bucket"
    bucket.mkdir()
    sh = new_shell(1, {"kvorum.bucket.dir": bucket, "remote.log.storage.system.enable": "true", "log.retention.check.interval.ms": 200,
                       "remote.log.manager.task.interval.ms": 200})
    sh.out("kvorum topic create history -p 1 -r 1 -c remote.storage.enable=true -c retention.ms=-1 -c local.retention.bytes=0 -c segment.ms=100")
    sh.out("kvorum produce history", b"old\n")
    wait_until("the record to be only in the bucket", lambda: (json.loads(sh.out("kvorum topic describe history -o json"))
                                                               ["topics"][0]["partitions"][0]["tier"] or {}).get("local_start"), pause=0.2)
    away = bucket.rename(bucket.with_name("away"))
    reader = sh.start("kvorum consume history -n 1")
    says(sh, "a consumer names the failing bucket", reader, "waiting for history-0", "the bucket fails on node 1")
    away.rename(bucket)
    sh.equal("and continues when it is back", sh.finish(reader)[:2], (0, "old\n"))
