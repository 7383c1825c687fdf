"""Every mutant: its name in the sources, the promises it breaks, what it does, and who has to notice. SIM: a seed of the
cluster simulator. Otherwise tests of `meson test`, and why the simulator does not, so far or for ever."""
import re

SIM = "sim"
DAMAGE = "damage"  # tests/damage/run --mutants

# Those of tiering and backups, which only tiered runs check.
BUCKET_PROMISES = [f"P{n}" for n in range(45, 52)]
# Those that only runs with several disks check.
DISK_PROMISES = [f"P{n}" for n in range(39, 43)]
# The invariants in the table of tests/evidence.md.
PROMISES = ([f"R{n}" for n in range(1, 22)] + [f"P{n}" for n in range(1, 39)] + DISK_PROMISES + BUCKET_PROMISES + ["P52", "P53", "P54"]
            + [f"G{n}" for n in range(1, 14)]
            + [f"T{n}" for n in range(1, 14)] + [f"S{n}" for n in range(1, 7)])
ROOMS = ("proto", "replication", "coordinator", "broker")

MUTANTS = []


def mutant(name, promises, what, killer=SIM, why=""):
    MUTANTS.append({"name": name, "promises": promises.split(), "what": what, "killer": killer, "why": why})


# ---- a full disk
mutant("records-take-reserve", "P30", "records take space without looking at the margin or the reserve")
mutant("reserve-not-restored", "P31", "a running broker never restores its reserve")
mutant("full-disk-waits-for-round", "P31", "a full broker waits for the periodic retention check and the deletion delay")
mutant("full-disk-keeps-segment", "P31", "a full broker removes only whole segments")
mutant("almost-full-keeps-segment", "P31", "an almost full broker removes only whole segments")
mutant("full-follower-waits", "P31", "a full follower fetches nothing until it has space",
       "node_full_disk", "a follower's own retention usually frees it as well")
mutant("trim-ignores-retention", "P16", "a trim removes all committed batches of the segment", "log_trim", "few seeds trim a checked topic")
mutant("trim-not-synced", "P20", "the copy replaces the segment before it is synced", "log_trim", "few seeds lose power after a trim")
mutant("trim-forgets-producers", "P11", "the trimmed segment has no producer snapshot", "log_trim", "few seeds truncate a trimmed segment")

# ---- the memory of clients
mutant("flow-buffers-all-records", "P54", "local records stay in memory however many clients do not read")
mutant("flow-grants-without-room", "P54", "tiered records are read although the response memory is full",
       "flow", "few seeds have so many consumers that their smallest responses exceed the memory")
mutant("flow-wakes-nobody", "P54", "a fetch that waits for memory is not woken")
mutant("flow-keeps-stalled-consumers", "P54", "stalled consumers keep their memory for 10 s while others wait")
mutant("flow-ignores-progress", "P54", "a slow consumer counts as stalled",
       "flow", "the slow consumers of a seed finish a response within seconds")
mutant("flow-responses-keep-read-memory", "P54", "unsent responses stay charged to the memory for reads",
       "flow", "no seed has enough client state to shrink that memory")

# ---- agreement
mutant("agree-expires-by-own-clock", "P16", "a node deletes by its own clock")
mutant("defaults-ignore-record", "P16", "a new node deletes by its own file")
mutant("defaults-ignore-own-file", "P16", "a replica deletes by the cluster's default although its own file keeps more")
mutant("defaults-upgrade-drops-files", "P16", "an upgrade from below level 12 deletes what only a broker's file kept",
       "metadata_deletion", "simulated clusters are never below the floor")
mutant("defaults-follow-one-edit", "P16", "one edited file shortens the cluster's default")
mutant("defaults-follow-remaining-nodes", "P16", "removing a node shortens the cluster's default",
       "metadata_deletion", "no seed removes a voter, or starts one with a shorter file than the default")
mutant("defaults-follow-longest-file", "", "a node that joins lengthens the cluster's default")
mutant("defaults-never-shorten", "", "equal, edited files do not shorten the cluster's default")
mutant("defaults-count-other-nodes", "", "one broker's longer file stops retention on the others")
mutant("defaults-forget-edit", "", "edited files do not shorten the cluster's default if the last unedited node is removed")
mutant("defaults-hold-silently", "", "a node keeps more than its file says, and does not warn")
mutant("defaults-lone-broker-waits", "", "a broker that restarts alone deletes nothing")
mutant("agree-last-broker-decides", "P16", "a broker that starts while all others are fenced is a majority")
mutant("agree-appends-own-time", "P16", "an outlier gives records its own append time")
mutant("agree-appends-later-time", "P16", "a leader takes its append times from its only peer")
mutant("delay-counts-from-own-time", "P52", "an age counts from an outlier's time")
mutant("agree-jump-holds-new-records", "", "records from after a jump of all clocks do not age")

# ---- roles
NO_TOKENS = "simulated clients have no tokens"
mutant("omitted-roles-accepted", "", "a token whose provider left out the roles escapes their Deny ACLs", "sasl", NO_TOKENS)
mutant("pattern-keeps-roles", "", "a pattern keeps the topics of a member's former roles", "groups_consumer", NO_TOKENS)

# ---- checksums
for removed in ("state-crc", "meta-copy", "founding-crc", "recovery-crc", "roster-crc", "initial-users-crc", "clean-marker-epoch", "vote-crc",
                "metadata-snapshot-crc", "journal-point-crc", "batch-crc", "tier-trailer-crc", "catalog-crc"):
    mutant(f"{removed}-ignored", "", "a file is believed without this check", DAMAGE, "a random bit seldom makes a harmful value")

# ---- a slow disk (rule 9.10, which is about speed and breaks no invariant)
OTHER_CAUSES = "among other faults, a seed cannot tell why a replica left or led"
mutant("slow-disk-leaves-one-copy", "", "a slow disk leaves an ISR in which one other member remains", "node_slow_disk", OTHER_CAUSES)
mutant("slow-disk-keeps-leading", "", "a slow disk leads beside a fit member", "node_slow_disk", OTHER_CAUSES)
mutant("slow-disk-holds-hw", "", "a slow follower outside the ISR holds the high watermark", "node_slow_disk", OTHER_CAUSES)
mutant("slow-disk-returns-at-once", "", "the mark clears without a time of recovery", "node_slow_disk", OTHER_CAUSES)
mutant("overload-counts-as-slow", "", "a saturated disk is marked whatever it stores", "node_slow_disk", OTHER_CAUSES)

# ---- several log directories
mutant("second-copy-stays", "P39", "a copy that a start finds in the wrong directory keeps its name")
mutant("old-copy-counts-as-moved", "P39", "any copy in another directory counts as moved there by the operator",
       "metadata_directories", "it takes an old copy in one directory and no log in the assigned one, which is rare")
mutant("origin-epoch-ignored", "P39", "a copy from an earlier shutdown counts as moved by the operator",
       "metadata_directories", "no seed keeps such a copy")
mutant("stale-metadata-log-adopted", "R1", "a copy of the metadata log from an earlier shutdown counts as moved",
       "node_roster", "no seed moves the metadata log")
mutant("origin-crc-ignored", "P39", "the file origin is believed without its checksum", "node_roster", "no seed changes that file")
mutant("late-directory-assignment", "P39", "a delayed request assigns a copy that has become stale",
       "metadata_directories", "few seeds delay a request beyond a failed move")
mutant("moved-copy-not-synced", "P4", "a replica moves to a copy that is not durable")
mutant("copy-ignores-truncation", "P2", "a copy keeps what its log has truncated", "node_move",
       "few seeds truncate a log while it is copied")
mutant("failed-directory-keeps-serving", "P40", "the replicas of a failed directory go on")
mutant("failed-directory-keeps-leading", "P40", "the controller leaves the replicas of a failed directory in their roles")
mutant("failed-directory-stops-broker", "P41", "a broker's last directory takes all its replicas offline when it fails")
mutant("stalled-directory-keeps-leading", "P41", "a replica leads although its directory hangs")
mutant("offline-log-counts-as-new", "P42", "the replicas of a missing directory start empty in another one")
mutant("offline-log-counts-as-lost", "P42", "the replicas of a missing directory lose their eligibility")
mutant("unlisted-directory-counts-as-lost", "P42", "a directory that is missing from log.dirs is given up")
mutant("emptied-replica-stays-eligible", "P42", "a replica stays in the ISR when it starts over in another directory",
       "metadata_directories", "from kvorum.version 9 that takes the removal of a last eligible copy")
mutant("directory-move-keeps-leader-epoch", "P13", "the leader keeps what it knew of a replica that moves",
       "metadata_directories", "the replica usually fetches before the leader proposes it again")

# ---- the quorum
mutant("raft-vote-twice", "R1 R2", "a voter votes for whoever asks, though it has voted in this term")
mutant("raft-elected-alone", "R1 R2", "a candidate counts its own vote as a majority")
mutant("raft-answer-before-vote-durable", "R2", "answers leave before the vote and term behind them are on disk")
mutant("raft-forget-vote", "R2", "the vote of the present term is forgotten at a start")
mutant("raft-vote-not-written", "R2", "vote and term are called durable without being written")
mutant("raft-vote-kept-over-terms", "R14", "the vote of one term binds in the next")
mutant("raft-follow-old-leader", "R5", "a follower takes entries from the leader of an older term",
       "raft_cluster", "whole brokers rarely get there; the seeded runs of Raft alone do")
mutant("raft-leader-cuts-its-log", "R3", "a new leader drops what it has not committed")
mutant("raft-append-without-meeting", "R4", "entries are taken without comparing what lies before them",
       "raft_cluster", "whole brokers rarely get there; the seeded runs of Raft alone do")
mutant("raft-conflict-not-cut", "R4", "a follower appends without cutting what contradicts it")
mutant("raft-follower-stamps-entries", "R4", "a follower stores entries with its own append time")
mutant("raft-vote-for-short-log", "R5", "voters do not compare logs with the candidate")
mutant("meta-replay-by-role", "R6", "the controller's own image skips some records")
mutant("raft-commit-older-term", "R7", "an entry of an older term is committed by counting")
mutant("controller-answers-before-commit", "R7 R18", "the controller answers before its records are committed")
mutant("raft-leader-counts-unsynced", "R8", "the leader counts its own entries before they are on its disk")
mutant("raft-follower-acks-unsynced", "R8", "followers acknowledge entries before they are on disk")
mutant("raft-one-is-majority", "R8 R12", "what one voter has counts as what a majority has")
mutant("raft-commit-falls", "R8", "the commit index follows a new leader's down")
mutant("raft-cut-below-commit", "R9", "followers begin by cutting below their commit index, and nobody stops it")
mutant("snapshot-not-written", "R10", "the log is pruned though the snapshot is not on disk")
mutant("snapshot-forgets-producer-ids", "R10 R18", "a snapshot leaves out which producer ids were given")
mutant("raft-no-pre-vote", "R11", "a voter that hears no leader raises its term without asking first")
mutant("raft-vote-beside-leader", "R11 R13", "voters that hear their leader let others stand")
mutant("raft-no-check-quorum", "R12", "a leader without answers from a majority leads on")
mutant("raft-candidate-waits-for-ever", "R14", "a candidate that is not elected never asks again")
mutant("raft-observers-vote", "R15", "any linked directory counts as a voter")
mutant("raft-two-changes-at-once", "R15", "a voter is replaced in one step, and a second change does not wait for the first")
mutant("raft-change-before-own-commit", "R15", "a leader takes office, and may change the voter set, before an entry of its term is committed")
mutant("raft-removal-sent-uncommitted", "R14", "a voter gets the record that removes it before that is committed",
       "node_membership", "it needs a power loss during the sync of a voter change, while another voter is down")
mutant("voter-change-loses-quorum", "R14", "voters are changed although the new set has no running majority",
       "node_membership", "the simulator starts all nodes again")
mutant("leader-address-ignored", "R14", "a node with outdated voters does not learn the leader's address from its peers",
       "node_membership", "simulated nodes rarely miss the addition of the voter that leads at the end")
mutant("unregister-voter", "R17", "a voter is unregistered")
mutant("unregister-with-replicas", "R17", "a broker that has replicas is unregistered")
mutant("controller-gets-replicas", "R17", "replicas are placed on controller-only nodes")
mutant("raft-damaged-log-votes", "R5 R15", "a directory with a damaged log or vote file votes")
mutant("only-voter-ignores-peers", "R5", "an old copy of the only voter leads brokers with newer metadata", "node_quorum_recovery",
       "no run restores an only voter")
mutant("only-voter-trusts-terms", "R5", "an old copy of the only voter compares entries only by index and term", "node_quorum_recovery",
       "no run restores an only voter")
mutant("only-voter-sends-unsynced", "R5", "after a power loss, the only voter seems to be an old copy", "node_quorum_recovery",
       "few runs have an only voter with other nodes")
mutant("raft-cut-forgotten", "R5 R8", "a cut that a start made in the metadata log is forgotten by the next one")

# ---- a lost majority
mutant("recover-reuses-entries", "R4 R18", "a recovered quorum continues with the indexes and terms that the lost voters have used")
mutant("recover-keeps-bootstrap-id", "R20", "a recovered quorum takes the old nodes for its own")
mutant("recover-keeps-leader-epochs", "R16 P8", "a recovered quorum issues leader epochs again that the lost voters have issued")
mutant("recover-keeps-producer-ids", "R18", "a recovered quorum issues producer ids again")
mutant("recover-keeps-isr", "P27", "a recovered quorum trusts its stale ISRs")
mutant("retention-before-election", "P27", "retention applies recovered settings before the operator has elected a leader")

# ---- metadata
mutant("elect-out-of-replicas", "R16", "leaders are elected among all replicas")
mutant("elect-unclean", "R16 P1", "nobody eligible lives: anybody is elected, though nobody asked for it")
mutant("unclean-asks-nobody", "P25", "an unclean election compares the registration reports instead of asking the replicas")
mutant("unclean-waits-for-nobody", "P25", "an unclean election takes the first replica that responds",
       "metadata_survey", "few seeds have two live candidates of which the better one responds later")
mutant("unclean-ignores-epochs", "P25", "an unclean election takes the longest log, although another has later records")
mutant("unclean-ignores-log-ends", "P25", "an unclean election takes the first of the logs with the same last epoch")
mutant("empty-epoch-wins", "P25", "a replica reports an epoch in which it led but wrote nothing",
       "node_unclean", "few seeds have an idle leader that is then left behind")
mutant("tail-not-saved", "P26 P27", "the loser of an unclean election truncates without keeping a stray log")
mutant("tail-not-synced", "P26", "the stray log's segments are not synced before the truncation")
mutant("tail-links-truncated-segment", "P26", "the stray log links the segment that is then truncated")
mutant("compacted-loser-truncates", "P17", "the loser of an unclean election keeps a log that was compacted for the records it truncates")
mutant("leader-epoch-stays", "R16 P8", "a new leader gets the leader epoch of the old one")
mutant("partition-epoch-stays", "R16", "changes of a partition do not raise its epoch")
mutant("isr-member-stays-in-elr", "R16", "who joins the ISR stays in the ELR")
mutant("elr-forgotten", "R16", "members removed below min.insync.replicas do not stay eligible")
mutant("stale-broker-alters", "R17", "a broker's former life may change ISRs")
mutant("stale-member-joins-isr", "R17 P13", "the former life of a replica is taken into the ISR (KIP-903)")
mutant("unfit-member-joins-isr", "R17 P13", "fenced, stopping or stalled replicas are taken into the ISR (KIP-841)")
mutant("stale-heartbeat-counts", "R17", "heartbeats of a broker's former life keep its new one alive")
mutant("second-process-displaces-first", "R17", "a second process with a living broker's id takes its place")
mutant("failed-peer-login-admitted", "R17", "a process with a wrong password is taken for a node",
       "node_logins", "the nodes of a seed all have the right password")
mutant("empty-disk-stays-in-isr", "R16 P1", "a replica that lost its log stays eligible")
mutant("producer-ids-twice", "R18 P12", "the same block of producer ids is given again and again")
mutant("move-completes-before-copy", "R16", "a reassignment completes before all new replicas are in sync")
mutant("move-drops-in-sync-copies", "R16", "a reassignment completes with too few replicas in sync")
mutant("move-keeps-leader-epoch", "R16", "a replica is removed within a leader epoch")
mutant("move-never-completes", "P21", "the controller does not complete reassignments")
mutant("moved-log-stays", "P21", "a broker keeps the log of a replica that has moved away")
mutant("cancel-drops-last-copy", "R16", "a cancellation removes the only in-sync replicas",
       "metadata_reassign", "seeds rarely cancel while only a part of the new replicas is in sync")
mutant("move-resets-assigned-index", "R16", "after a change of the partition, a lost log counts as not yet created",
       "metadata_reassign", "no simulated fault removes a single log")
mutant("added-replica-counts-as-new", "R16", "the lost log of an added replica counts as not yet created",
       "metadata_reassign", "no simulated fault removes a single log")
mutant("finalize-despite-old-broker", "R19", "a feature level is finalized although a broker does not support it")

# ---- replicas
mutant("acks-all-like-acks-1", "P1 P9", "acks=all is answered when the leader alone has the records")
mutant("follower-cuts-to-hw", "P1 P6", "a follower begins by cutting its log to its high watermark (KIP-101)")
mutant("lead-from-before-restart", "P2 P8", "a broker leads on after a restart by the records of its former life")
mutant("append-in-former-epoch", "P8", "a leader appends in the epoch of the batch before")
mutant("divergence-unseen", "P3", "the leader does not compare epochs with a follower")
mutant("deleted-past-not-compared", "P2 P3", "a leader takes a tail that ends where its own log begins now, of an epoch it does not know there")
mutant("follower-forgets-last-epoch", "P3", "followers ask without saying which epoch their log ends in (KAFKA-15510)")
mutant("hw-without-isr", "P4", "the high watermark does not wait for the ISR")
mutant("hw-without-joiners", "P4", "the high watermark does not wait for those who join the ISR")
mutant("hw-without-elr", "P4", "beside a full disk, the high watermark passes a member of the ELR",
       "node_full_disk", "it needs a full replica that is ahead of the ELR")
mutant("hw-with-one-replica", "P4 P9", "the high watermark moves below min.insync.replicas")
mutant("count-beyond-checked", "P4 P14", "what a follower has on disk counts though its log parts from the leader's (rules 2.2, 2.3)")
mutant("latest-before-epoch-start", "P5 P18", "a new leader tells an end from before its epoch")
mutant("cut-below-hw", "P6", "a follower whose end differs drops all it has, below its high watermark, too")
mutant("hw-raised-before-cut", "P6", "the high watermark rises by the answer that tells to cut (KAFKA-14704)")
mutant("cut-not-synced", "P6", "a cut is not synced")
mutant("epoch-table-not-cut", "P7", "the epoch table keeps epochs of what was cut")
mutant("epoch-not-entered", "P7", "a new leader enters its epoch with its first record only")
mutant("ack-across-epochs", "P9", "what was appended in one epoch is acknowledged in a later one")
mutant("append-below-min-isr", "P9", "acks=all is taken though too few members are there")
mutant("read-past-hw", "P10", "readers get what is not committed")
mutant("sequence-unchecked", "P11", "sequences are not checked")
mutant("duplicate-unseen", "P12", "a batch sent again is not recognised")
mutant("duplicate-gets-last-offset", "P12", "a batch sent again is answered with another offset")
mutant("producers-forgotten-at-recovery", "P12", "producers are not restored from the log after a crash")
mutant("reset-forgets-producers", "P11", "a replica that begins anew behind deleted records is not told of their producers (KIP-360)")
mutant("producers-not-rolled-back", "P11 P12", "a cut leaves the producers as they were")
mutant("sequence-kept-over-epochs", "P12", "a new producer epoch keeps the sequences of the old one")
for name, what in {
    "frames-out-of-order": "a network thread's new frames overtake those that wait on the loop",
    "end-overtakes-frames": "the end of the stream closes a connection whose frames still wait",
    "close-overtakes-output": "a network thread drops output that was sent before the close",
    "sleeps-after-signal": "a thread goes to sleep although work arrived after it looked",
    "orders-wake-nobody": "the loop does not wake a network thread that has orders",
    "late-report-wakes-nobody": "an idle loop never learns that output was sent",
    "range-ends-unchecked": "a range is sent in full although it was truncated during sendfile",
}.items():
    mutant(name, "", what, "env_threads", "the simulator has no threads")
mutant("responses-out-of-order", "P11", "a pipelined Produce request gets its response before earlier ones", "api_pipeline",
       "simulated clients reconnect and retry after an unexpected correlation id")
mutant("appends-in-validation-order", "P11", "a small batch overtakes an earlier one that a worker checks", "api_pipeline",
       "the sequence check refuses a simulated producer's batch that overtakes, and the producer retries")
mutant("tick-overlooks-partition", "P21", "an idle partition stays idle although its replica has a new deadline")
mutant("duplicate-answered-at-once", "P9 P12", "a batch sent again is answered before it is committed")
mutant("join-below-hw", "P13", "a replica joins the ISR before it has all that is committed", "replica_isr",
       "the test for a backlog stops almost every such follower as well")
mutant("join-below-epoch-start", "P13", "a replica joins the ISR before it has reached the epoch's start", "replica_isr",
       "the test for a backlog stops almost every such follower as well")
mutant("join-by-old-report", "P13", "a replica joins the ISR by what it held before the last change")
mutant("report-written-as-durable", "P14", "followers report what they have written as durable")
mutant("stream-gap-not-fetched", "P21", "a follower does not fetch again after it waited for space (rule 2.13)")
mutant("stream-taken-after-rewind", "P21", "a follower takes streamed records that its own request will bring again")
mutant("written-is-durable", "P14 P9", "the log calls durable what is only written")
mutant("follower-of-old-epoch-served", "P15", "followers of an older epoch are served")
mutant("follower-of-newer-epoch-served", "P15", "a leader serves followers that know of its successor")
mutant("follower-of-old-life-served", "P15 R17", "requests of a follower's former life are served")
mutant("replaced-link-served", "P15", "what comes over a replaced link counts (rule 1.4)")
mutant("reader-of-old-epoch-served", "P15", "consumers with an older epoch get data")
mutant("delete-past-hw", "P16", "DeleteRecords goes past the high watermark")
mutant("delete-answered-before-replicas", "P16", "DeleteRecords is answered before the ISR has the new start")
mutant("log-start-falls", "P16", "after a start a log begins with its first file, whatever was deleted of that")
mutant("delete-lowers-start", "P16", "DeleteRecords of what is gone already brings it back")
mutant("retention-past-hw", "P16", "retention takes segments above the high watermark")
mutant("compaction-drops-last", "P17", "compaction drops the last value of a key")
mutant("compaction-drops-tombstones", "P17", "compaction drops tombstones at once")
mutant("tombstones-for-ever", "P17", "compaction keeps tombstones for ever (KIP-534)")
mutant("tombstones-purged-by-time-alone", "P17", "tombstones are purged although a replica lacks them", "node_compacted",
       "few seeds keep a replica away for longer than a tombstone lives")
mutant("purged-range-fetched", "P17", "a follower keeps its log although the leader has purged tombstones beyond its end", "node_compacted",
       "few seeds restore a disk from before a purge")
mutant("cache-outlives-compaction", "P17", "the tail cache goes on serving what compaction has removed")
mutant("compaction-past-hw", "P17", "compaction takes what is not committed for the last value")
mutant("fetch-misses-high-watermark", "P5", "a new high watermark does not wake the partition's fetches")
mutant("fetch-misses-log-start", "P5", "a new log start offset does not wake the partition's fetches")
mutant("latest-is-log-end", "P18", "ListOffsets tells the log's end")
mutant("epoch-ends-at-log-end", "P19", "every epoch is said to end at the log's end")
mutant("recovery-cuts-at-mark", "P20", "recovery drops all that lies above the durable mark")
mutant("recovered-not-synced", "P20 P14", "what recovery finds counts as durable without a sync (rule 8.1)")
mutant("cut-not-remembered", "P20", "what recovery cuts off is forgotten at the next start")
mutant("damage-taken-for-torn-tail", "P20", "damage below the durable mark is cut off like a torn tail")
mutant("isr-never-grows", "P21", "nobody comes back into an ISR")
mutant("leaderless-stay-so", "P21", "a broker's return elects nobody")
mutant("acks-1-at-once", "P22", "acks=1 is answered before the leader has the records on disk")
mutant("small-file-not-synced", "P20 R2", "small files are renamed into place without being synced")
mutant("rename-not-synced", "P20 R2", "renames are not made durable")

# ---- groups
mutant("offsets-dropped-on-replay", "G1", "a coordinator loads no offsets")
mutant("group-answers-before-commit", "G1", "group answers leave before their records are committed")
mutant("group-reads-before-commit", "G2", "who only asks is told of members that are not committed yet")
mutant("group-loaded-to-hw", "G1 G2", "a new coordinator loads only up to its high watermark")
mutant("group-loaded-before-commit", "G2", "a new coordinator serves before its epoch is committed")
mutant("group-served-while-cut-off", "G2", "a coordinator that is cut off serves its groups")
mutant("group-served-after-resigning", "G2", "a coordinator serves on after its successor was elected")
mutant("generation-stays", "G3", "a rebalance keeps the generation")
mutant("generation-lost-at-load", "G3", "a load begins generations anew")
mutant("assignment-of-another", "G4 G6", "all members get the first assignment")
mutant("assignment-of-leader", "G4 G6", "who asks for its assignment later gets the leader's")
mutant("stale-generation-commits", "G5", "members of an older generation commit offsets")
mutant("stale-generation-syncs", "G5", "members of an older generation get assignments")
mutant("stale-generation-beats", "G5", "members of an older generation are told that all is well")
mutant("session-cut-short", "G7", "members are expelled after a quarter of their session")
mutant("dead-member-stays", "G7", "dead members are never expelled")
mutant("offsets-expire-in-use", "G8", "offsets of a group in use expire")
mutant("expiry-by-wall-clock", "G8", "offsets expire by a wall clock that may jump")
mutant("offset-committed-one-further", "G10", "offsets are committed one too far")
mutant("offset-tombstone-ignored", "G11", "deleted offsets come back at a load")
mutant("compaction-drops-markers", "G11 T11", "compaction drops markers of transactions whose data stays")
mutant("static-member-rebalances", "G12", "a static member's return starts a rebalance")
mutant("duplicate-instance-served", "G12 G5", "two members use one instance id")

# ---- transactions
mutant("txn-abort-marker-commits", "T1 T9", "an aborted transaction gets commit markers")
mutant("txn-abort-keeps-sequences", "T1", "a sequence that is reused after an abort counts as a duplicate", "log_producers",
       "simulated producers never reuse a sequence")
mutant("txn-read-past-lso", "T2", "read_committed reads up to the high watermark")
mutant("txn-aborts-not-listed", "T2", "a fetch does not list aborted transactions")
mutant("txn-responds-before-commit", "T3", "the coordinator responds before its record is committed")
mutant("txn-repeated-end-fails", "T4", "a repeated EndTxn gets an error")
mutant("txn-init-keeps-epoch", "T5", "a new instance gets the epoch of the old one")
mutant("txn-epoch-unchecked", "T5", "the coordinator accepts any epoch of a producer")
mutant("txn-epoch-overflows", "T5", "an exhausted epoch is bumped again", "transactions_shard",
       "no seed runs 32,767 transactions")
mutant("txn-write-unverified", "T6", "a leader appends without asking the coordinator")
mutant("txn-verification-outlives-marker", "T6", "a verification still counts after the marker of its transaction", "transactions_brokers",
       "few seeds deliver a marker between a verification and its append")
mutant("txn-end-keeps-epoch", "T6", "EndTxn of protocol 2 does not bump the epoch")
mutant("txn-never-times-out", "T7", "an abandoned transaction stays open")
mutant("txn-lso-is-hw", "T7", "open transactions do not hold the last stable offset back")
mutant("txn-commit-completes-as-abort", "T8", "PrepareCommit is followed by CompleteAbort")
mutant("txn-markers-before-decision", "T9", "markers are sent before the decision is committed")
mutant("txn-marker-not-retried", "T9", "a marker that failed counts as written")
mutant("txn-repeated-marker-refused", "T9", "a repeated marker of protocol 2 is refused", "log_producers",
       "the coordinator takes that error for success")
mutant("txn-aborts-not-loaded", "T10", "recovery does not load the index of aborted transactions")
mutant("txn-open-not-in-snapshot", "T11", "a producer snapshot omits open transactions")
mutant("txn-open-producer-expires", "T12", "a producer expires although its transaction is open")
mutant("forgotten-producer-refused", "T12", "a forgotten producer must send its batch twice")
mutant("txn-aborted-offsets-apply", "T13 G9", "the offsets of an aborted transaction take effect")
mutant("txn-end-before-offset-marker", "G9 T13", "EndTxn succeeds before its offsets are visible")
mutant("txn-pending-offsets-stable", "G9", "require_stable ignores pending offsets")

mutant("new-log-not-synced", "P20", "a new log is used before its files are durable", "crash_log",
       "the epoch file soon syncs the directory")

# ---- the journal
NARROW = "few seeds lose power at that moment"
UNTOUCHED = "no fault corrupts the journal"
mutant("journal-checkpoint-not-synced", "P20", "a checkpoint drops entries without syncing their segments")
mutant("journal-roll-not-synced", "P20", "a roll leaves journaled appends unsynced")
mutant("journal-outlives-truncation", "P20", "truncated records are replayed", "crash_journal", NARROW)
mutant("journal-fence-before-sync", "P20", "a truncation voids entries before their segment is synced", "crash_journal", NARROW)
mutant("journal-replay-not-synced", "P20", "the journal is removed before replayed segments are synced", "crash_journal", NARROW)
mutant("journal-skips-rolled-segment", "P20", "a replay omits the old segment of an unfinished roll", "crash_journal", NARROW)
mutant("journal-skips-lost-segment", "P20", "a replay does not create the new segment of an unfinished roll", "crash_journal", NARROW)
mutant("journal-replayed-name-not-synced", "P20", "the journal is removed before a new segment's name is synced", "crash_journal", NARROW)
mutant("append-to-unsynced-name", "P20", "an append without an entry is durable before its segment's name", "crash_journal", NARROW)
mutant("journal-outlives-rewrite", "P20", "entries are replayed into a compacted segment", "crash_log", NARROW)
mutant("journal-outlives-deletion", "P20", "a deleted log's entries are replayed into its successor", "crash_journal", NARROW)
mutant("journal-after-unsynced", "P20", "an entry counts as a sync of earlier appends", "crash_journal", NARROW)
mutant("journal-dropped-after-failure", "P20", "checkpoints go on after a failed sync", "crash_journal", NARROW)
mutant("journal-corruption-hidden", "P20", "a corrupt entry is skipped silently", "crash_journal", UNTOUCHED)
mutant("journal-skips-reused-file", "P20", "a journal file is judged by its first header alone", "crash_journal", UNTOUCHED)
mutant("journal-gap-hidden", "P20", "a missing entry is not reported", "crash_journal", UNTOUCHED)
mutant("journal-crc-ignored", "P20", "corrupt entries are replayed", "crash_journal", UNTOUCHED)

# ---- consumer groups (KIP-848)
mutant("consumer-takes-owned-partition", "G4", "a member gets a partition that another still has")
mutant("consumer-silence-revokes", "G4", "a heartbeat that lists no partitions counts as giving them up")
mutant("consumer-owners-lost-at-load", "G4", "a new coordinator treats all partitions as free")
mutant("consumer-upgrade-forgets-owners", "G4", "a converted group forgets the classic members' partitions")
mutant("consumer-stale-epoch-commits", "G5", "any member epoch may commit")
mutant("consumer-never-expires", "G7", "a dead member keeps its partitions")
mutant("consumer-assignment-sent-once", "G10", "a member that gave up on a heartbeat never learns its assignment")
mutant("consumer-misses-new-partitions", "G10", "new partitions cause no rebalance")

# ---- streams groups (KIP-1071)
mutant("streams-two-active-owners", "G4", "a member gets an active task that another process still runs")
mutant("streams-process-holds-twice", "G4", "a member gets a task that another member of its process still holds")
mutant("streams-holders-lost-at-load", "G4", "a new coordinator treats all tasks as free")
mutant("streams-stale-epoch-commits", "G5", "any member epoch may commit")
mutant("streams-never-expires", "G7", "a dead member keeps its tasks")
mutant("streams-misses-new-partitions", "G10", "new partitions get no tasks")

# ---- repairing corrupt ranges
mutant("repair-never-starts", "P23", "a replica keeps its corrupt ranges")
mutant("repair-only-from-intact-logs", "P23", "a replica that is corrupt elsewhere serves no range")
mutant("repair-takes-missing-for-gap", "P24", "offsets that the source cannot read are installed as a gap")
mutant("read-skips-corrupt-range", "P24", "a fetch inside a corrupt range gets later records")
mutant("repair-discards-without-copy", "P23", "a replica discards its log whenever a repair fails", "node_repair",
       "the seeds fail too, but by losing a leader")
mutant("repair-ignores-purge", "P17", "a range is repaired from a log that has purged its tombstone", "node_repair",
       "few seeds corrupt a tombstone on a replica that has not compacted its value")
mutant("repair-keeps-cleaner-offset", "P17", "repaired batches count as compacted", "node_repair",
       "few seeds repair a compacted range from a replica that has not compacted it")
mutant("hidden-end-stays-eligible", "P1", "a log whose end is corrupt may be elected", "node_repair",
       "the other eligible replica must stay down for over 10 s")
mutant("lead-with-incomplete-producers", "P12", "a leader appends a retry of a batch in its corrupt range", "node_repair",
       "producers rarely retry a batch below the recovery point")

# ---- the trash
mutant("restore-ignores-trash", "P28", "the replicas of a restored topic start empty")
mutant("trash-erases-restored-log", "P28", "a log is erased when its topic leaves the trash, even by a restore", "node_trash",
       "another log must keep the restored one waiting for its path")
mutant("trash-forgets-log-start", "P28", "records that DeleteRecords removed return with a restore")
mutant("trash-drops-offsets", "P28", "the offsets of a topic in the trash are deleted")
mutant("restore-keeps-open-transaction", "P28", "a transaction that was open at the deletion stays open (rule 8.8)")
mutant("restore-without-journal-fence", "P28", "journal entries of an earlier log with the same name are replayed into a restored log",
       "node_trash", "the power must fail before the journal's next checkpoint")
mutant("restore-before-checkpoints", "P28", "a log leaves the trash before the checkpoints have its offsets", "log_trash",
       "it needs a power loss between two file calls of a restore")
mutant("restore-keeps-fewer-replicas", "P28", "a topic leaves the trash without the replicas of removed brokers", "metadata_trash",
       "a broker must be removed while the topic is deleted")
mutant("trash-never-gives-way", "P29", "a full disk keeps its trash")
mutant("repeat-hits-newer-topic", "P28", "a repeated admin request changes a topic that was created in between (rule 6.12)", "api_repeats",
       "the simulator's clients wait for one admin request before they send the next")

# ---- checkpoints and the small files of a log
ONE_FILE = "one particular file must be wrong at a start"
mutant("checkpoint-crc-ignored", "P16", "an offset checkpoint is believed without its checksum", "log_side_files", ONE_FILE)
mutant("log-offsets-crc-ignored", "P16", "log-offsets is believed without its checksum", "log_side_files", ONE_FILE)
mutant("partition-metadata-crc-ignored", "P20", "partition.metadata is believed without its checksum", "log_side_files", ONE_FILE)
mutant("cut-limit-crc-ignored", "P20", "cut-limit is believed without its checksum", "log_side_files", ONE_FILE)
mutant("set-aside-crc-ignored", "P28", "set-aside is believed without its checksum", "log_side_files", ONE_FILE)
mutant("epochs-crc-ignored", "P20", "the epoch file is believed without its checksum", "log_epochs", ONE_FILE)
mutant("producer-snapshot-crc-ignored", "P11", "a producer snapshot is believed without its checksum", "log_producers", ONE_FILE)
mutant("aborted-crc-ignored", "P20", "the index of aborted transactions is believed without its checksum", "log_transactions", ONE_FILE)
mutant("old-checkpoint-believed", "P16", "an older version of a checkpoint is used", "log_offsets", ONE_FILE)
mutant("offsets-stay-behind", "P16", "a start does not use the offsets in log-offsets", "log_offsets", ONE_FILE)
mutant("unknown-purge-is-zero", "P17", "a lost purge offset means that nothing was purged", "log_offsets", ONE_FILE)
mutant("lost-segments-raise-start", "P16", "a log starts at the first segment that is left", "log_side_files", ONE_FILE)
mutant("removal-start-believed", "P16", "a log without log-offsets starts at the first segment that is left")
mutant("removal-hidden-by-new-file", "P16", "a rebuilt log-offsets vouches for the first segment that is left", "log_offsets",
       "in a seed, recovery comes before that write")
mutant("removal-skipped-unasked", "P16", "a log gives up missing segments that another replica may have")
mutant("removal-crashed-log-leads", "P1", "after a crash of all replicas, the first log that looks intact leads")
mutant("append-hides-unverified-age", "P16", "an append extends a time index that may be truncated", "log_side_files", ONE_FILE)
mutant("deletion-not-recorded", "P20", "retention deletes segments that log-offsets still expects", "log_side_files", ONE_FILE)
mutant("time-index-end-unchecked", "P16", "a truncated time index gives the age of its segment", "log_side_files", ONE_FILE)
mutant("unverified-age-expires", "P16", "a segment expires although some of its timestamps are unknown", "log_side_files", ONE_FILE)
mutant("savepoint-crc-ignored", "P20", "a savepoint is believed without its checksum", "log_savepoint", ONE_FILE)
mutant("savepoint-of-other-history", "P20", "a savepoint is not compared with its segment", "log_savepoint", ONE_FILE)
mutant("savepoint-hides-known-damage", "P20", "a start skips saved batches although some may be corrupt", "log_savepoint", ONE_FILE)
mutant("spill-crc-ignored", "P17", "compaction believes its spill files without their checksums", "log_compact", "no bit flips inside a job")
mutant("spill-forgets-clean-keys", "P17", "a compaction that spills drops the records that were compacted before")
mutant("old-swap-installed", "P17", "a .swap file replaces segments that are complete", "log_side_files", ONE_FILE)
mutant("outsider-accuses-leader", "P1", "a replica outside the ISR takes out each leader (rule 2.6)", "replica_leader", ONE_FILE)

# ---- mirrors
mutant("mirror-gap-renumbered", "P32", "a copy closes the gaps of a compacted source")
mutant("mirror-skips-ahead", "P32", "a copy continues behind records that the source has deleted")
mutant("mirror-misses-tombstones", "P32", "a copy continues although the source may have purged tombstones that it needs", "node_mirror_fetch",
       "few mirror runs pause long enough for the source to purge a tombstone")
mutant("mirror-start-passes-source", "P32", "a copy deletes records that the source retains")
mutant("mirror-deletes-hidden", "P32", "a copy is deleted because an ACL hides its topic", "node_mirror_deletions",
       "a mirror run does not follow deletions")
mutant("mirror-deletes-on-one-word", "P32", "a copy is deleted because one broker of the source lacks its topic", "node_mirror_deletions",
       "a mirror run does not follow deletions")
mutant("mirror-deletes-after-rebuild", "P32", "a copy is deleted because a rebuilt source lacks its topic", "node_mirror_deletions",
       "a mirror run does not follow deletions")
mutant("mirror-repair-trusts-source", "P32", "a repair takes records from another history of the source", "node_mirror_repair",
       "no mirror run corrupts a batch on all replicas")
mutant("mirror-repair-takes-gaps", "P32", "a repair takes a range that the source has compacted", "node_mirror_repair",
       "no mirror run corrupts a batch on all replicas")
mutant("mirror-local-retention", "P32", "a copy applies its own retention")
mutant("mirror-gap-before-epoch-saved", "P7", "a batch after a gap is written before its epoch's start is durable", "log_mirror",
       "it needs a power loss right after a leader's first append, which must begin with a gap")
mutant("mirror-seal-commits", "P33", "the seal commits the open transactions")
mutant("mirror-accepts-clients", "P34", "clients can write to a copy")
mutant("mirror-reverse-without-fence", "P34", "a fenced topic accepts records", "reversals", "reversals have their own seeds")
mutant("mirror-reverse-keeps-tail", "P38", "a replica keeps its diverged records", "reversals", "reversals have their own seeds")
mutant("mirror-reverse-drops-tail", "P35", "diverged records do not reach the trash", "reversals", "reversals have their own seeds")
mutant("mirror-reverse-keeps-compacted", "P32", "a log is truncated after its tail has replaced keys", "reversals", "reversals have their own seeds")
mutant("mirror-reverse-ignores-epochs", "P38", "equal offsets count as common history", "metadata_reverse", "reversals have no unclean elections")
mutant("mirror-promote-does-not-wait", "P35", "promote does not wait for the copy to catch up")
mutant("mirror-promote-ignores-transactions", "P35", "promote does not wait for open transactions")
mutant("mirror-overlooks-late-records", "P35", "records that the source gets after a promotion are not reported", "node_mirror_switch",
       "a mirror run does not ask for that report")
mutant("mirror-handover-ignores-lag", "P37", "a group is handed over before its records are copied", "node_mirror_switch",
       "few mirror runs lag at the handover")
mutant("mirror-excludes-by-name", "P35", "a later topic with the name of a deleted copy is not copied", "node_mirror_deletions",
       "a mirror run deletes copies only by recopy")
mutant("mirror-overlooks-deleted-copy", "P35", "a topic whose copy was deleted does not count as skipped", "node_mirror_deletions",
       "a mirror run deletes copies only by recopy")
mutant("mirror-overlooks-failed-over", "P35", "a topic that was failed over does not count as skipped", "node_mirror_deletions",
       "a mirror run accepts the loss of a failover")
mutant("mirror-verify-ignores-configs", "P32", "verify passes a copy with another retention", "node_mirror_check",
       "a mirror run does not verify configs")
mutant("mirror-difference-forgotten", "P32", "a partition continues although verify has found a difference", "node_mirror_check",
       "a mirror run does not ask verify to halt")
mutant("mirror-promote-ignores-clashes", "P35", "promote leaves out a topic whose name is taken", "node_mirror_check",
       "a mirror's target has no topics of its own there")
mutant("mirror-verify-accepts-local-keys", "P32", "verify accepts a key that only the copy has", "node_mirror_compare",
       "such a copy halts first")
mutant("mirror-verify-ignores-lag", "P32", "verify passes a copy that is behind", "node_mirror_check",
       "the copy must be behind when verify begins")
mutant("mirror-verify-ignores-offsets", "P37", "verify passes a group that is behind", "node_mirror_check",
       "a mirror run does not verify groups")
mutant("mirror-seal-keeps-producers", "P36", "the seal keeps the source's producers")
mutant("mirror-seal-leaves-transaction", "P36", "the seal leaves transactions open")
mutant("mirror-lost-seal-stays-lost", "P36", "a leader without the seal accepts writes after an unclean election", "node_mirror_append",
       "a mirror's target has no unclean elections there")
mutant("mirror-offsets-not-clamped", "P37", "a group gets an offset above the copy's high watermark")
mutant("mirror-offsets-ahead-of-records", "P37", "group offsets are applied before the records that the source had then")
mutant("mirror-checkpoint-ignores-transactions", "P37", "group offsets are applied while earlier records are in an open transaction")
mutant("mirror-checkpoint-ignores-new-topics", "P37", "group offsets do not wait for a topic that has no copy yet", "node_mirror_sync",
       "the topic has its copy before the other partitions have caught up")
mutant("mirror-overwrites-local-offsets", "P37", "the mirror overwrites the offsets of a group that is used here")
mutant("mirror-promote-skips-offsets", "P37", "promote does not copy the group offsets once more", "node_mirror_sync",
       "the polls before it have copied the last commit too")
mutant("mirror-offsets-only-advance", "P37", "a copied offset never falls", "groups_mirrored",
       "the simulator's commits differ in their metadata too")
mutant("mirror-offsets-expire", "P37", "copied offsets expire while their topic is mirrored", "groups_mirrored",
       "a mirror run keeps offsets for hours")
mutant("mirror-stale-poller-writes", "P37", "a coordinator takes offsets from a former polling broker", "node_mirror_sync",
       "its request must arrive after its successor's last one")
mutant("mirror-copies-unstable-offsets", "P37", "promote does not wait for offsets in open transactions", "node_mirror_sync",
       "a mirror run commits no offsets in transactions")
mutant("mirror-trusts-epochs", "P38", "a copy does not compare its end after an interruption", "node_mirror_fetch",
       "a mirror run does not restore its source")
mutant("mirror-trusts-reconnect", "P38", "a reconnect between two fetches is no interruption", "node_mirror_fetch",
       "a mirror run does not restore its source")
mutant("mirror-proof-ends-at-gap", "P38", "nothing is compared if the source has compacted the copy's last batch", "node_mirror_fetch",
       "a mirror run does not restore its source")
mutant("mirror-resume-ends-any-halt", "P38", "resume ends a halt that may not be detected again", "metadata_mirror",
       "the source's configs stay the same, so the copy halts again")
mutant("mirror-trusts-polled-configs", "P32", "a gap is judged by the configs of the last poll", "node_mirror_fetch",
       "the source's configs stay the same")
mutant("mirror-forgets-former-retention", "P32", "raising delete.retention.ms hides lost tombstones", "node_mirror_gaps",
       "the source's configs stay the same")
mutant("mirror-compacts-alone", "P32", "a compacted copy takes records that the source does not compact", "node_mirror_fetch",
       "the source's configs stay the same")
mutant("mirror-keeps-source-horizon", "P32", "a copy removes a value and its tombstone at once", "node_mirror_gaps",
       "its readers keep no table of keys")
mutant("mirror-skip-leaves-transaction", "P33", "a transaction stays open after its marker was skipped", "node_mirror_gaps",
       "its operator skips no records")
mutant("mirror-no-epoch-check", "P38", "a fetch does not name the source epoch of the copy's last record", "node_mirror_fetch",
       "the comparison of the last batch also halts the copy")
mutant("mirror-epoch-not-committed", "P38", "batches of a new source epoch are appended before it is committed", "node_mirror_fetch",
       "the comparison of the last batch also halts the copy")
mutant("mirror-no-topic-id-check", "P38", "a copy continues from another topic with the same name", "node_mirror_fetch",
       "the polling broker halts the topic as well")

# ---- tiered storage
mutant("tier-upload-past-lso", "P45", "records of open transactions are uploaded")
mutant("tier-failed-put-counts", "P45", "a record names an object whose put has failed")
mutant("tier-upload-not-verified", "P45", "a segment is not read again after its upload", "node_tier", "bits flip only while a host is off")
mutant("tier-deposed-leader-commits", "P45", "the controller takes a tier record from a former leader", "metadata_tier",
       "its records are committed ones too, unless it races an unclean election")
mutant("tier-short-leader-serves", "P45", "the winner of an unclean election leads with a log that ends below the remote end")
mutant("tier-diverged-leader-serves", "P45", "the winner of an unclean election leads with other records than the bucket's", "replica_tiered",
       "the winner of a tiered run only lags")
mutant("tier-recover-trusts-record", "P45", "a tier record counts after a quorum recovery", "metadata_tier", "a tiered run loses no majority")
mutant("tier-retention-past-remote-end", "P46", "local retention removes records that are not uploaded")
mutant("tier-restore-loses-history", "P46", "a topic returns from the trash without its tier record")
mutant("tier-delete-not-committed", "P46", "DeleteRecords is acknowledged before the tier record has the new start")
mutant("tier-retention-of-diverged-log", "P46", "local retention removes records that an unclean election has lost, before they are set aside",
       "node_local_start", "a tiered run does not read stray logs")
mutant("tier-ignores-crowded-disk", "P31", "a tiered log stays on a crowded disk until its segment closes", "node_local_start",
       "a tiered run closes its segments within a second anyway")
mutant("tier-retention-counts-twice", "P46", "retention.bytes counts uploaded segments in both tiers", "node_tier",
       "a tiered run has total retention only by time")
mutant("tier-sweep-ignores-pages", "P47", "a sweep deletes the objects that pages list")
mutant("tier-sweep-deletes-later-objects", "P47", "a sweep deletes objects that are newer than its record")
mutant("folder-keeps-marker", "P47", "a copy of a cluster or of its bucket is never outdated", "node_folder",
       "a run has no such copies")
mutant("folder-claims-at-once", "P47", "a clone takes the folder before its owner can respond", "node_folder", "a run has no clones")
mutant("folder-ignores-clone", "P47", "a running owner leaves its folder to a clone", "node_folder", "a run has no clones")
mutant("tier-deleted-topic-stays", "P48", "the objects of a purged topic are not deleted")
mutant("tier-deposed-objects-stay", "P48", "a former leader's uncommitted objects are not deleted", "node_tier",
       "the next upload takes their sequence number")
mutant("tier-retention-trusts-bucket", "P46", "local retention deletes a segment whose object is damaged", "node_tier_heal",
       "the scrub of a simulated run may repair the object first")
mutant("tier-rebuild-ignores-epochs", "P45", "a rebuilt manifest takes an abandoned upload of a discarded history", "node_tier_heal",
       "the manifest and the committed object must both be lost")
mutant("backup-reuses-unchecked", "P50", "a backup reuses a lost or corrupt object")
mutant("tier-chunk-crc-ignored", "P49", "downloaded batches are served without their checksum")
mutant("tier-aborts-not-uploaded", "P49", "an object lists no aborted transactions")
mutant("tier-aborts-not-listed", "P49", "a response from the bucket lists no aborted transactions")
mutant("tier-failure-out-of-range", "P49", "a failed download gives OFFSET_OUT_OF_RANGE")
mutant("tier-time-search-local-only", "P49", "a search by timestamp leaves out the bucket")
mutant("tier-overtaken-read-fails", "P49", "a read that local retention overtakes gives OFFSET_OUT_OF_RANGE", "api_remote_reads",
       "retention must strike during one read of the disk")
mutant("tier-epochs-lost", "P19", "a leader forgets the leader epochs below its local start", "node_local_start",
       "the consumers of a tiered run do not ask for epochs")

# ---- backups
mutant("backup-pins-nothing", "P47", "objects that a backup refers to are deleted")
mutant("backup-omits-newest-pins", "P47", "a sweep lacks the pins of the newest backup")
mutant("backup-pins-start-again", "P48", "each removal makes the load of all pins begin again", "node_backup_slow",
       "it takes dozens of backups")
mutant("backup-hides-deletions", "P50", "a backup does not name the records that retention deleted while it ran")
mutant("tier-lag-restarts", "P49", "the upload lag begins again with each object")
mutant("backup-running-pins-nothing", "P47", "objects are deleted while a backup runs", "node_backup_logs",
       "they must expire and be swept within one backup")
mutant("backup-sweeps-running-backup", "P47", "a sweep deletes the objects of a backup that began after it", "node_backup",
       "a sweep is usually over before the next backup uploads")
mutant("backup-ends-at-lso", "P50", "a backup ends at the last stable offset", "node_backup_logs",
       "a commit's marker must lie above the last stable offset when a backup begins")
mutant("backup-splits-tiered-transaction", "P50", "a backup has tiered records of a transaction without its marker")
mutant("backup-skips-markers", "P50", "a backup does not wait for the markers of decided commits", "node_backup_logs",
       "the markers are usually written before a backup reaches their partitions")
mutant("backup-reuses-diverged-chain", "P50", "a backup reuses objects that an unclean election has replaced", "node_backup_logs",
       "the election must fall between two backups, and lose records above the remote end")
mutant("backup-reuses-deleted-topic", "P50", "a backup reuses the objects of an earlier topic with the same name", "node_backup_logs",
       "the new topic must reach the same offset in the same epoch")
mutant("backup-misses-tombstone", "P50", "a backup continues objects that lack a purged tombstone", "node_backup_logs",
       "a tiered run keeps its tombstones")
mutant("backup-races-compaction", "P50", "compaction goes on while a log is saved", "node_backup_logs",
       "the checker accepts any gap that compaction may have made")
mutant("backup-hides-missing-partition", "P50", "a backup without a partition counts as complete", "node_backup",
       "no partition is offline for 30 s")
mutant("backup-offsets-after-data", "P51", "a backup reads the group offsets after the records", "node_backup",
       "a commit must fall into the backup that is restored")

# ---- restoring a backup
RESTORE = "node_restore"
mutant("restore-skips-failed-object", "P50", "a restore passes an object that it cannot download")
mutant("restore-seals-early", "P50", "a topic is sealed when its first partition is complete")
mutant("restore-trusts-former-leader", "P50", "a former leader's report completes a partition", RESTORE,
       "its records are committed, so only an unclean election loses them")
mutant("restore-complete-uncommitted", "P50", "a leader reports a partition before its records are committed", RESTORE,
       "the leader must die right after its report")
mutant("restore-serves-part", "P50", "consumers read a topic before it is complete", RESTORE, "what they read is right")
mutant("restore-keeps-producer-ids", "P50", "a restored cluster issues the original's producer ids again", RESTORE,
       "nobody writes to a restored topic there")
mutant("restore-reuses-epochs", "P50", "a restored partition begins below the leader epochs of its inherited records", RESTORE,
       "the consumers of a tiered run do not ask for epochs")
mutant("restore-inherits-own-objects", "P47", "a restored topic shares objects with its original in the same cluster", RESTORE,
       "the backup stays until the run ends")
mutant("restore-backup-removable", "P47", "a backup can be removed while it is restored", RESTORE, "the backup stays until the run ends")
mutant("restore-latest-is-own", "P50", "a new cluster's empty backup counts as the latest", RESTORE, "a tiered run names its backup")
mutant("restore-purges-tombstones", "P17", "a restored topic loses its expired tombstones and markers at once", "node_restore_logs",
       "nobody writes to a restored topic there")
mutant("restore-expires-at-once", "P46", "retention by time does not pause after a restore")
mutant("restore-locks-out", "P50", "restored ACLs lock the operator out", RESTORE, "a tiered run has no ACLs")
mutant("restore-replaces-users", "P50", "a restore replaces existing users", RESTORE, "a tiered run has no users")
ENDS = "node_restore_ends", "a tiered run restores exactly its backup"
mutant("restore-inherits-past-its-end", "P50", "a restore to a point in time inherits later records", *ENDS)
mutant("restore-rolls-over-gap", "P50", "a restore accepts later objects that do not continue the backup", *ENDS)
mutant("restore-latest-ignores-time", "P50", "a restore to a point in time takes the newest backup", *ENDS)
mutant("restore-cuts-baseline", "P50", "a wrong timestamp removes records that were backed up before the point in time", *ENDS)
mutant("restore-ignores-deleted", "P50", "a restore to a point in time lacks the topics that were deleted after it", *ENDS)
mutant("restore-hides-earlier-records", "P50", "a restore to a point in time leaves out earlier records without a word", *ENDS)
mutant("restore-keeps-later-offsets", "P51", "a restore to a point in time keeps the offsets that were committed after it", *ENDS)
mutant("restore-ignores-newer-topics", "P50", "a roll-forward lacks the topics that were created after the backup", *ENDS)
APPLY = "cli_apply", "the simulator does not run the admin command"
mutant("apply-denies-late", "", "a file's Allow ACL is added before the Deny ACL that limits it", *APPLY)
mutant("apply-locks-out", "", "a file removes its caller's Alter right", *APPLY)
mutant("apply-ignores-roles", "", "a file removes the Alter right of its caller's role", *APPLY)

COPY = "copy", "the admin command copies a backup, without a cluster"
mutant("copy-summary-first", "P50", "a copy is listed before it has its objects", *COPY)
mutant("copy-skips-checksums", "P50", "a copy takes corrupt batches", *COPY)
mutant("copy-trusts-listing", "P50", "a copy reuses objects that nobody has verified", *COPY)
mutant("restore-offsets-not-raised", "P51", "a group gets an offset below the backup's start")
mutant("restore-hides-compaction", "P50", "a restore to a time lacks compacted keys, and does not say so", "node_restore_ends",
       "no seed restores to a time")
mutant("restore-skips-groups", "P51", "a restore leaves out the group offsets")
mutant("restore-offsets-not-clamped", "P51", "a group gets an offset above the backup's end", RESTORE,
       "the group of a tiered run commits only offsets that the backup has")

# ---- share groups
mutant("share-acquires-locked", "S1", "a fetch acquires records that another consumer holds")
mutant("share-confirms-before-commit", "S2", "acknowledgements are confirmed before their state is committed")
mutant("share-write-not-fenced", "S2", "the coordinator takes state from an earlier leader", "share_state",
       "a deposed leader must still reach the coordinator after its successor has loaded the state, which is rare")
mutant("share-archives-before-dead-letter", "S3", "a record is archived before its dead letter is committed")
mutant("share-load-drops-unfinished", "S3", "a new leader takes all delivered records for finished")
mutant("share-added-partition-starts-late", "S3", "an added partition starts at share.auto.offset.reset")
mutant("share-delivers-aborted", "S4", "a read_committed share group gets aborted records")
mutant("share-count-lost-at-load", "S5", "a new leader forgets delivery counts")
mutant("share-epoch-lost-at-load", "S6", "a new coordinator forgets a share group's epoch")

# ---- the schema registry
OWN_SEEDS, NO_FAULT, ONE_CLUSTER = "the registry has its own seeds", "it needs particular requests and no fault", "its seeds restore nothing"
mutant("schemas-two-writers", "P34", "clients can produce beside the built-in registry", "schemas", OWN_SEEDS)
mutant("schemas-not-followed", "P1", "the shard misses the appends of another registry", "schemas", OWN_SEEDS)
mutant("schemas-unknown-id-unconfirmed", "P1", "a deposed leader reports its successor's id as unknown", "schemas", OWN_SEEDS)
mutant("schemas-id-from-topic", "R18", "a new id follows the highest in the topic", "schemas", OWN_SEEDS)
mutant("schemas-inherited-ids-unrecorded", "R18", "the controller learns of inherited ids only with a new schema", "schemas", OWN_SEEDS)
mutant("snapshot-forgets-schema-ids", "R18", "a snapshot lacks the highest schema id", "metadata_schema_ids", "later records usually restore it")
mutant("schemas-no-skip", "R18", "ids continue after a restore, promotion or recovery", "metadata_schema_ids", ONE_CLUSTER)
mutant("schemas-skip-without-clock", "R18", "two restores of a backup skip to the same id", "metadata_schema_ids", ONE_CLUSTER)
mutant("schemas-import-unrecorded", "R18", "an import does not wait for the controller", "schemas_shard", NO_FAULT)
mutant("schemas-import-overwrites-id", "R18", "an import takes the id of another schema", "schemas_shard", NO_FAULT)
mutant("schemas-highest-id-not-stored", "R18", "compaction removes the highest id from the topic", "schemas_shard", NO_FAULT)
mutant("schemas-replace-lost-reference", "", "a new version takes the number of a lost one that is referenced", "schemas_shard", NO_FAULT)
mutant("schemas-forget-key-spellings", "", "a deletion misses another registry's key", "schemas_shard", NO_FAULT)
mutant("schemas-stale-check-accepted", "", "a version is added although its subject has changed since the check", "schemas_shard", NO_FAULT)

# ---- failover hints
mutant("hint-ignores-twins", "G13", "a healthy consumer gets the hint of one with its address and client id")
mutant("hint-needs-no-confirmation", "G13", "a broker gives hints before every coordinator has named its healthy consumers")
mutant("hint-needs-the-address", "G13", "a consumer behind a proxy for each broker gets no hint")

# ---- outages and broken links
mutant("outage-link-election-at-once", "P53", "followers that lose their leader for 3 s depose it")
mutant("outage-silent-follower-stays", "P53", "a silent follower holds up writes for its whole session")
mutant("outage-counts-for-sessions", "P53", "a new controller fences those that return from a general outage after it")
mutant("outage-acks-1-despite-doubt", "P53", "a leader that nobody follows keeps acknowledging acks=1")
mutant("outage-leader-gives-up-early", "P53", "a leader refuses requests while it cannot have been replaced")
mutant("outage-fence-without-majority", "P53", "a controller that is cut off fences the others")
mutant("outage-silent-link-is-evidence", "P53", "a link that a timer has closed counts as a death")
mutant("outage-suspicion-never-expires", "P53", "a broker hides a leader that only it cannot reach")
mutant("outage-handover-acknowledges-alone", "P53", "a leader that hands over keeps acknowledging acks=1 alone")
mutant("outage-handover-does-not-wait", "P53", "a handover ends before the successor has the acknowledged records")
mutant("outage-handover-not-requested", "P53", "the controller moves a leader without a handover")
mutant("outage-return-despite-failure", "P53", "a leader returns although its handover has failed")
mutant("outage-join-with-backlog", "P53", "a follower joins the ISR before it has copied the backlog")
mutant("outage-far-follower-holds-hw", "P53", "writes wait for a returning follower that is far behind")
mutant("outage-last-leader-not-awaited", "P53", "after a stop of all nodes, an eligible replica leads before the last leader is back")
mutant("outage-shared-stall-counts", "P53", "a stall of all disks moves leaders after it has ended")
mutant("outage-handshake-proves-link", "P53", "a link that loses large packets counts as working")

# ---- a copy of a cluster's disks
mutant("copy-dials-original", "R21", "a node that has moved dials the addresses in its log")
mutant("copy-forgets-its-move", "R21", "a node of a copy dials them after its next start")

# ---- delayed topics and the retry backoff
mutant("delay-checks-first-batch", "P52", "a read that begins at a due record runs to the high watermark")
mutant("delay-only-on-leader", "P52", "a follower serves waiting records")
mutant("delay-forgotten-at-start", "P52", "all committed records are due after a restart")
mutant("delay-follows-clock-jump", "P52", "a clock that jumps ahead releases records")
mutant("delay-stamps-clock-jump", "P52", "a clock that jumps back makes new records look old")
mutant("delay-trusts-append-times", "P52", "an append time in the future blocks the partition")
mutant("delay-sample-keeps-time", "P52", "records join an earlier sample of the high watermark")
mutant("delay-wakes-nobody", "P52", "a waiting fetch misses that a record is due")
mutant("delay-holds-mirrors", "P52", "a mirror gets only due records")
mutant("delay-shows-high-watermark", "P52", "Fetch shows a consumer the end of the waiting records")
mutant("delay-lists-high-watermark", "P52", "the latest offset includes waiting records")
mutant("delay-survives-truncation", "P52", "offsets stay due when other records get them", "share_delay", "its seeds have no unclean election")
mutant("delay-outlasts-retention", "P52", "a record expires while it waits", "share_delay", NO_FAULT)
mutant("share-backoffs-end-together", "", "one expired lock ends every backoff", "share_state", NO_FAULT)


def in_sources(root):
    """Name of each mutant in the sources -> its file."""
    names = {}
    for room in ROOMS:
        for path in sorted((root / room).rglob("*.[ch]")):
            if path.name != "mutant.h":
                names |= dict.fromkeys(re.findall(r'KB_MUTANT\("([^"]*)"\)', path.read_text(encoding="utf-8")), path.relative_to(root))
    return names


def problems(root):
    """What is wrong with this list, in words."""
    names = [m["name"] for m in MUTANTS]
    sources = in_sources(root)
    broken = {p for m in MUTANTS for p in m["promises"]}
    found = [f"{n} is listed twice" for n in sorted(set(names)) if names.count(n) > 1]
    found += [f"{n} is not in the sources" for n in names if n not in sources]
    found += [f"{n} is not listed" for n in sorted(set(sources) - set(names))]
    found += [f"no mutant breaks {p}" for p in PROMISES if p not in broken]
    found += [f"{m['name']}: there is no promise {p}" for m in MUTANTS for p in m["promises"] if p not in PROMISES]
    found += [f"{m['name']}: why does no seed kill it?" for m in MUTANTS if m["killer"] != SIM and not m["why"]]
    return found
