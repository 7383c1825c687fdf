"""consume with the console's search, and with an end time."""
import json

START_MS = 1_700_000_000_000


def test_search_and_end_time(new_shell, registry):
    sh = new_shell(1, registry)
    sh.out("kvorum topic create orders -p 2 -c retention.ms=-1")
    records = [{"partition": i % 2, "timestamp": START_MS + 1000 * i, "key": f"k{i}", "value": json.dumps({"name": name, "total": 50 * i})}
               for i, name in enumerate(["Zoë", "Al", "Bo", "ZOË", "k1", "😀"])]
    sh.out("kvorum produce orders --input jsonl --keep-partition --keep-timestamp", "".join(json.dumps(r) + "\n" for r in records).encode())
    for flags, keys in {
        "-e --search zoë": "k0 k3",
        "-e --search Zoë --match contains": "k0",
        "-e --search 😀": "k5",
        "-e --search k1": "k1 k4",
        "-e --search k1 --search-in key": "k1",
        "-e --search 'total > 150' --match field": "k4 k5",
        "-e --search absent": "",
        "--search k4 -n 1": "k4",
        "-e --search k2 -G g --dry-run": "k2",
        f"--to-timestamp {START_MS + 3000}": "k0 k1 k2",
        f"--from-timestamp {START_MS + 1000} --to-timestamp {START_MS + 4000} --search zoë": "k3",
        f"--to-timestamp {START_MS}": "",
        "--to-timestamp now": "k0 k1 k2 k3 k4 k5",
        f"--to-timestamp {START_MS + 2000} -G g": "k0 k1",
        "-e -G g": "k2 k3 k4 k5",
    }.items():
        sh.equal(flags, sorted(sh.out(f"kvorum consume orders -f '%k ' {flags}").split()), keys.split())
    for flags in "--match equals", "--search x --match regex", "--search x -G g", "--to-timestamp soon", "--from-timestamp -1h --to-timestamp -2h":
        sh.expect(f"kvorum consume orders -e {flags}", code=2, err="kvorum: ")

    sh.write("s.avsc", b'{"type": "record", "name": "P", "fields": [{"name": "n", "type": "int"}]}')
    sh.out("kvorum schema add p s.avsc")
    sh.out("kvorum produce packed --schema p", b'{"n": 1}\n{"n": 2}\n')
    sh.equal("a record with a schema", json.loads(sh.out("kvorum consume packed -e --search 'n = 2' --match field --decode")), {"n": 2})
