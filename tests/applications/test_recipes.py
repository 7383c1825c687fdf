"""The commands of deploy/docs/on-call.md, as written, on the cluster of `kvorum init`."""
import json
import os
import re
from pathlib import Path

from generated import GeneratedCluster
from page import read_page, run_at_terminal
from programs import ROOT

PAGE = ROOT / "deploy/docs/on-call.md"
REGISTRY = {"kvorum.registry.listener": "127.0.0.1:8081"}
ORDER = '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"customer","type":"string"}]}'
REFUND = ORDER.replace("Order", "Refund").replace("customer", "approver")


def test_the_recipes(bench, new_hosts):
    *places, staging_place = new_hosts(4)
    cluster = GeneratedCluster(bench.binary, places, REGISTRY | {"offsets.topic.num.partitions": 3})
    staging = GeneratedCluster(bench.binary, [staging_place], REGISTRY)
    for each in cluster, staging:
        bench.clusters.append(each)
        each.form()
    home, recipes = Path(cluster.dir), read_page(PAGE)
    env = os.environ | {"BINARY": os.path.abspath(bench.binary), "TIMEOUT": "60s", "NO_COLOR": "1", "HOME": cluster.dir, "KVORUM_PROFILE": "prod"}

    def sh(line):
        result = run_at_terminal(line, home, env, "yes\n")
        assert result.code == 0, f"{line}\n{result.text}"
        return result.out

    def recipe(question):
        [heading] = [heading for heading in recipes if question in heading]
        return recipes.pop(heading)

    def offset():
        return int(sh("kvorum consume orders:3 --group billing --dry-run -n 1 -f %o"))

    def write(topic, first, last):
        sh(f"""seq {first} {last} | sed 's/.*/{{"id":&,"customer":"customer-1&"}}/' | kvorum produce {topic} --schema orders-value""")

    (home / "order.avsc").write_text(ORDER)
    (home / "refund.avsc").write_text(REFUND)
    sh(f"$BINARY profile create staging -b {staging.bootstrap()} --command-config {staging.prod}/admin.properties")
    sh("kvorum topic create orders orders-dead -p 4; kvorum topic create customers -c cleanup.policy=compact; kvorum schema add orders-value order.avsc")
    sh("export KVORUM_PROFILE=staging; kvorum topic create orders -p 1; kvorum schema add refunds-value refund.avsc; kvorum schema add orders-value order.avsc")
    write("orders:3", 0, 9)
    sh("kvorum produce customers --key customer-17 --value Ann; kvorum group reset billing --topic orders:3 --to-offset 7 --yes")

    groups, described, *_ = map(sh, recipe("behind"))
    assert re.search(r"billing .* 3 ", groups) and re.search(r"orders +3 +7 +10 +3 ", described), described

    record, _ = map(sh, recipe("skip"))
    assert (json.loads(record)["offset"], offset()) == (7, 8)

    assert [(sh(line), offset())[1] for line in recipe("replay a day")] == [8, 0, 8]

    for line in recipe("staging"):
        sh(line)
    assert sh("kvorum consume orders -e --decode --profile staging") == sh("kvorum consume orders -e --decode") != ""

    find, tombstone, trim = recipe("erase")
    assert sorted(line.split()[0] for line in sh(find).splitlines()) == ["customers", "orders"]
    sh(f"{tombstone}; {trim}")
    assert "orders" not in sh(find) and json.loads(sh("kvorum consume customers -e -o jsonl").splitlines()[-1])["value"] is None

    lines = recipe("dead letters")
    for letter in 100, 101:
        write("orders-dead", letter, letter)
        sh("; ".join(lines))
    assert sorted(json.loads(line)["id"] for line in sh("kvorum consume orders -e --decode").splitlines()) == [8, 9, 100, 101]

    # The pipeline rotates the password, with only the rights that the page gives it.
    for user in "ci", "shop", "shop-2":
        (home / f"{user}.password").write_text(f"the password of {user}")
    sh("kvorum user set ci < ci.password; " + "; ".join(recipe("CI user")))
    sh(f"$BINARY profile create ci -b {cluster.bootstrap()} --tls-ca prod/ca.pem --user ci --password-file ci.password")
    add, list_clients, remove = recipe("rotate")
    access = re.search("```yaml\n(.*?)```", PAGE.read_text(), re.DOTALL)[1]
    (home / "shop.yaml").write_text(access + "    \ntopics: [{name: scratch, config: {retention.ms: 1d}}]\n")
    sh(f"{add} --profile ci")
    assert "shop" not in sh(f"{list_clients} --no-headers")
    (home / "shop.yaml").write_text(access.replace('"User:shop", ', "").replace("password-file: shop.password", "delete: true")
                                    + "topics: [{name: scratch, delete: true}]\n")
    sh(f"{remove} --profile ci")
    assert set(re.findall(r"shop\S*", sh("kvorum user ls; kvorum acl ls"))) == {"shop-2"}
    sh(f"KVORUM_PROFILE= kvorum consume orders -e -b {cluster.bootstrap()} --tls-ca prod/ca.pem --user shop-2 --password-file shop-2.password")

    _, sizes, trash, _ = map(sh, recipe("fills the disk"))
    assert "orders" in sizes and "scratch" in trash

    can_stop, health = recipe("reboot")
    sh(can_stop)
    cluster.broker(2).kill()
    cluster.broker(2).start()
    sh(health)
    assert not recipes, "recipes without a test"
