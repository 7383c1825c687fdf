"""The rows of the matrix: every kind of file and object that a node writes."""
import re
from collections.abc import Callable
from dataclasses import dataclass

DAMAGES = DIGIT, SHORT, DELETED, OLDER, MOVED = "digit", "short", "deleted", "older", "moved"
CLUSTERS = {"single": 1, "three": 3}
LEFT_BEHIND = "left behind"  # as `older`: the file of an operation comes back after that has finished


@dataclass(frozen=True)
class Kind:
    name: str
    path: str  # a regular expression; the last file or folder that matches gets the damage
    digit: Callable | None = None  # bytes to bytes; None if it has no number
    moment: str = "stopped"
    older: str | None = ""  # the path of its predecessor, if that is another one; None if it has only one version
    beside: str = ""  # the file is on the disk of this topic
    empty: bool = False  # a folder, or a file without content
    only_copy: bool = False  # a cluster of one node may refuse
    refusable: tuple = ()  # the damages that any cluster may refuse
    loses_log: tuple = ()  # the damages that leave no log. Once it is back, only the operator can tell that it is current
    consumed: tuple = ()  # the damages after which a start still removes the file, so that it cannot be put back
    reported: tuple = ()  # the damages that must be logged even if they cost nothing
    restored: tuple = ()  # topics to restore from the last backup, and from a new one
    clusters: tuple = tuple(CLUSTERS)
    mutant: str = ""  # removes its checksum

    def applies(self, damage):
        return {DIGIT: self.digit, SHORT: not self.empty, OLDER: self.older is not None}.get(damage, True)


def substitute(pattern, change):
    """Changes the first group of the last match."""
    def apply(data):
        *_, found = re.finditer(pattern, data, re.DOTALL)
        return data[:found.start(1)] + change(found[1]) + data[found.end(1):]
    return apply


def number(before, step):
    return substitute(before + rb"(\d+)", lambda digits: b"%d" % (int(digits) + step))


def character(before):
    return substitute(before + rb"(.)", lambda old: b"8" if old == b"9" else b"9")


def byte(before, step=1):
    return substitute(before + rb"(.)", lambda old: bytes([(old[0] + step) % 256]))


def first_point(data):
    """A journal point is stored twice. This raises the sequence number of the first copy."""
    return byte(rb"^.{14}")(data)


N = r"\d{20}"
METADATA = "a/__cluster_metadata-0"
ORDERS, PRICES, TRASH = "[ab]/orders-0", "[ab]/prices-0", r"[ab]/deleted-0\.\w+-trash"
TIER, BACKUP, CATALOG = (rf"bucket/\w+/{folder}" for folder in (r"tier/[\w-]+/0", r"backup/ORDERS_ID/0", "catalog"))
VALUE = character(b"value-")
SINGLE, THREE = ("single",), ("three",)
NEEDED = {"refusable": DAMAGES}
CHECKPOINT = {"reported": (DIGIT,), "mutant": "checkpoint-crc-ignored"}

KINDS = [
    # ---- a log directory
    Kind("lock", r"a/\.lock", older=None, empty=True),
    Kind("reserve", r"a/kvorum\.reserve", older=None, empty=True),
    Kind("settings", r"a/kvorum\.settings", older=None),
    Kind("meta.properties", r"a/meta\.properties", character(b"directory.id="), older=None, reported=(DIGIT, SHORT, DELETED),
         mutant="meta-copy-ignored"),
    Kind("state", r"a/kvorum\.state", number(b"broker.epoch=", -10), refusable=(OLDER,), mutant="state-crc-ignored"),
    Kind("second-state", r"b/kvorum\.state", character(b"directory.id="), refusable=(OLDER,)),
    Kind("state-copy", r"b/kvorum\.state\.copy", number(b"broker.epoch=", 100), mutant="state-crc-ignored"),
    Kind("founding", r"a/kvorum\.founding", character(b"\n?1 "), older=None, reported=(DIGIT, SHORT), mutant="founding-crc-ignored"),
    Kind("recovery", r"a/kvorum\.recovery", character(b"new="), "recovered", older=None, reported=(DIGIT, SHORT), clusters=SINGLE,
         mutant="recovery-crc-ignored"),
    Kind("roster", r"a/kvorum\.directories", character(rb"version=\d\n"), older=None, reported=(DIGIT, SHORT), mutant="roster-crc-ignored"),
    Kind("bucket-path", r"a/kvorum\.bucket", character(b"/kvorum-"), older=None),
    Kind("initial-users", r"a/kvorum\.initial-users", number(b"user", 1), older=None, refusable=(DIGIT, SHORT), reported=(DIGIT, SHORT),
         mutant="initial-users-crc-ignored"),
    Kind("clean-shutdown", r"a/\.kafka_cleanshutdown", number(b'Epoch":', -10), reported=(DIGIT, SHORT, OLDER),
         mutant="clean-marker-epoch-ignored"),
    Kind("journal-start", r"[ab]/kvorum\.journal", first_point, "power loss", beside="orders", refusable=(DELETED, OLDER, MOVED),
         mutant="journal-point-crc-ignored"),
    Kind("journal-start-copy", r"[ab]/kvorum\.journal-copy", first_point, "power loss", beside="orders", mutant="journal-point-crc-ignored"),
    Kind("journal", r"[ab]/kvorum\.journal\.\d+", character(b"orders value-"), "power loss", beside="orders", only_copy=True,
         refusable=(SHORT, DELETED, OLDER, MOVED), consumed=(DIGIT,), reported=(DIGIT,), mutant="journal-crc-ignored"),
    Kind("high-watermarks", "[ab]/replication-offset-checkpoint", number(b"orders 0 ", 80), "power loss", beside="orders", **CHECKPOINT),
    Kind("recovery-points", "[ab]/recovery-point-offset-checkpoint", number(b"orders 0 ", 80), beside="orders", **CHECKPOINT),
    Kind("start-offsets", "[ab]/log-start-offset-checkpoint", number(b"orders 0 ", 7), beside="orders", **CHECKPOINT),
    Kind("cleaner-offsets", "[ab]/cleaner-offset-checkpoint", number(b"prices 0 ", 3), beside="prices", **CHECKPOINT),
    Kind("purge-offsets", r"[ab]/kvorum\.purged-offset-checkpoint", number(b"prices 0 ", -10), beside="prices", restored=("prices",),
         **CHECKPOINT),

    # ---- the metadata log
    Kind("metadata-folder", METADATA, empty=True, only_copy=True, refusable=(MOVED,)),
    Kind("metadata-segment", rf"{METADATA}/{N}\.log", character(b"renewe"), only_copy=True),
    Kind("metadata-snapshot", rf"{METADATA}/{N}-\d+\.checkpoint", character(b"ledge"), older=rf"{METADATA}/.*\.checkpoint", only_copy=True,
         mutant="metadata-snapshot-crc-ignored"),
    Kind("metadata-epochs", f"{METADATA}/leader-epoch-checkpoint", number(rb"\n\d+ ", 1)),
    Kind("metadata-id", rf"{METADATA}/partition\.metadata", character(b"topic_id: "), older=None),
    Kind("metadata-origin", f"{METADATA}/origin", character(b"directory="), reported=(DIGIT, SHORT), mutant="origin-crc-ignored"),
    Kind("origin-copy", "b/__cluster_metadata-0/origin-copy", character(b"directory="), "metadata moved", older=None, clusters=SINGLE),
    Kind("moved-origin", "b/__cluster_metadata-0/origin", character(b"directory="), "metadata moved", older=None, clusters=SINGLE),
    Kind("vote", f"{METADATA}/quorum-state", number(b"barred=", 1), mutant="vote-crc-ignored"),

    # ---- a partition
    Kind("partition-folder", ORDERS, empty=True, loses_log=(DELETED,), only_copy=True),
    Kind("compacted-folder", PRICES, empty=True, loses_log=(DELETED,), only_copy=True, restored=("prices",)),
    Kind("first-segment", rf"{ORDERS}/0+\.log", VALUE, older=None, only_copy=True),
    Kind("closed-segment", rf"{ORDERS}/0+4\.log", VALUE, older=None, only_copy=True, mutant="batch-crc-ignored"),
    Kind("active-segment", rf"[ab]/ledger-0/{N}\.log", VALUE, loses_log=(DELETED, MOVED), only_copy=True),
    Kind("saved-segment", rf"[ab]/saved-0/{N}\.log", character(b"^.*?value-"), "power loss", older=None, loses_log=(DELETED, MOVED),
         only_copy=True),
    Kind("savepoint", "[ab]/saved-0/savepoint", byte(b"^.{29}"), "power loss", reported=(DIGIT, SHORT), mutant="savepoint-crc-ignored"),
    Kind("compacted-segment", rf"{PRICES}/0+\.log", VALUE, only_copy=True),
    Kind("only-replica-segment", rf"[ab]/alone-0/{N}\.log", VALUE, older=None, clusters=THREE, **NEEDED),
    Kind("group-offsets-segment", rf"[ab]/__consumer_offsets-0/{N}\.log", byte(b"orders.{14}"), loses_log=(DELETED, MOVED), only_copy=True),
    Kind("offset-index", rf"{ORDERS}/0+4\.index", byte(b"^.{3}", -1), older=None),
    Kind("time-index", rf"{ORDERS}/0+4\.timeindex", byte(b"^.{11}", 1), older=None),
    Kind("producers", rf"{ORDERS}/{N}\.snapshot", byte(b"^.{77}"), older=rf"{ORDERS}/.*\.snapshot", mutant="producer-snapshot-crc-ignored"),
    Kind("aborted", "[ab]/ledger-0/aborted-transactions", byte(b"^.{29}"), mutant="aborted-crc-ignored"),
    Kind("topic-id", rf"{ORDERS}/partition\.metadata", character(b"topic_id: "), older=None, mutant="partition-metadata-crc-ignored"),
    Kind("gaps", rf"{PRICES}/partition\.metadata", number(b"gaps_below: ", -10)),
    Kind("log-offsets", f"{ORDERS}/log-offsets", number(rb"start[\w.]*=", 7), reported=(DIGIT,), mutant="log-offsets-crc-ignored"),
    Kind("origin", f"{ORDERS}/origin", number(rb"end[\w.]*=", 1), reported=(DIGIT, SHORT), mutant="origin-crc-ignored"),
    Kind("epochs", f"{ORDERS}/leader-epoch-checkpoint", number(rb"\n0 0\n\d+ ", 1), reported=(DIGIT,), mutant="epochs-crc-ignored"),
    Kind("epochs-copy", f"{PRICES}/leader-epoch-copy", number(rb"\n0 0\n\d+ ", 1)),

    # ---- operations in progress
    Kind("journal-fence", "[ab]/renewed-0/journal-fence", first_point, "power loss", older=None),
    Kind("journal-fence-copy", "[ab]/renewed-0/journal-fence-copy", first_point, "power loss", older=None),
    Kind("cut-limit", "[ab]/lagging-0/cut-limit", number(rb"reset\s", 2), "resetting", LEFT_BEHIND, clusters=THREE, reported=(DIGIT,),
         mutant="cut-limit-crc-ignored"),
    Kind("reset-producers", "[ab]/lagging-0/reset-producers", byte(b"^.{23}"), "resetting", LEFT_BEHIND, clusters=THREE),
    Kind("swap-segment", rf"{PRICES}/{N}\.log\.swap", VALUE, "compacting", LEFT_BEHIND, loses_log=(DIGIT, SHORT), only_copy=True),
    Kind("swap-index", rf"{PRICES}/{N}\.(time)?index\.swap", byte(b"^.{11}"), "compacting", LEFT_BEHIND),
    Kind("suspect", f"{ORDERS}/suspect", number(b"^", 1), "marked", LEFT_BEHIND, refusable=(DIGIT,)),
    Kind("cut-tail", f"{ORDERS}/cut-tail", number(b"^", 1), "marked", LEFT_BEHIND, refusable=(DIGIT,)),
    Kind("trim", rf"{ORDERS}/{N}\.trim", None, "marked", LEFT_BEHIND, empty=True),
    *(Kind(suffix, rf"{ORDERS}/{N}\.log\.{suffix}", VALUE, "marked", LEFT_BEHIND, clusters=SINGLE) for suffix in ("tmp", "cleaned", "deleted")),

    # ---- the trash and stray logs
    Kind("trash-folder", TRASH, empty=True, only_copy=True),
    Kind("trash-segment", rf"{TRASH}/{N}\.log", VALUE, older=None, only_copy=True),
    Kind("trash-topic-id", rf"{TRASH}/partition\.metadata", character(b"topic_id: "), older=None),
    Kind("set-aside", f"{TRASH}/set-aside", number(b"log.start.offset=", 7), mutant="set-aside-crc-ignored"),
    Kind("stray-segment", rf"{METADATA}\.\w+-stray/{N}\.log", character(b"renewe"), "recovered", older=None, clusters=SINGLE),

    # ---- the bucket
    Kind("mount-marker", r"bucket/\.kvorum-bucket", older=None, empty=True, restored=("orders",), **NEEDED),
    Kind("cluster-marker", r"bucket/cluster-\w+", older=None, restored=("orders",), refusable=(DELETED, MOVED)),
    Kind("folder-marker", rf"bucket/\w+/{N}-\w+\.marker", older=r"bucket/.*\.marker", empty=True, restored=("orders",), **NEEDED),
    Kind("tier-object", rf"{TIER}/0+2-.*\.object", VALUE, older=rf"{TIER}/0+1-.*\.object", mutant="tier-chunk-crc-ignored", **NEEDED),
    Kind("tier-page", rf"{TIER}/.*\.page", character(rb"/0+\d-\d+-"), older=None, restored=("events",), **NEEDED),
    Kind("tier-manifest", rf"{TIER}/.*\.manifest", character(rb"/0+\d+-\d+-"), older=rf"{TIER}/.*\.manifest", restored=("events",)),
    Kind("backup-object", rf"{BACKUP}/0+2-.*\.object", VALUE, older=rf"{BACKUP}/.*\.object", restored=("orders",), **NEEDED),
    Kind("backup-manifest", rf"{BACKUP}/.*\.manifest", character(rb"/0+\d-\d+-"), older=rf"{BACKUP}/.*\.manifest", restored=("orders",),
         mutant="tier-trailer-crc-ignored", **NEEDED),
    Kind("backup-index", rf"{CATALOG}/{N}-\w+\.index", substitute(b"^.*?order(s)", lambda _: b"5"), older=rf"{CATALOG}/.*\.index",
         restored=("orders",), mutant="catalog-crc-ignored", **NEEDED),
    Kind("backup-summary", rf"{CATALOG}/{N}\.summary", byte(b"^.{4}"), older=rf"{CATALOG}/.*\.summary", restored=("orders",), **NEEDED),
    Kind("backup-pins", rf"{CATALOG}/{N}-\w+\.pins", byte(rb"\.pins.{11}"), older=rf"{CATALOG}/.*\.pins", restored=("orders",)),
]


def shape(path):
    """What the files of one kind have in common. A file that is being written or removed has the shape of the finished one."""
    top, *folders, name = path.split("/")
    name = re.sub(r"(\.tmp|\.cleaned|\.swap|(\.\d+)?\.deleted)$", "", name)
    name = re.sub(r"[0-9a-f]{16,}|\d+", "N", name)
    if top == "bucket":
        return "/".join([top, *folders[1:2], name])
    return "/".join(["disk", *("log" for _ in folders), name])
