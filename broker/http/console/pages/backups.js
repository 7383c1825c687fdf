// The bucket, this cluster's backups, and the last restore.
import { get, once, poll } from "../lib/api.js";
import { cluster } from "../lib/cluster.js";
import { h } from "../lib/dom.js";
import { bytes, capital, dateTime, duration, number, plural } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, conditionBadge, empty, facts, loaded, notice } from "../lib/widgets.js";

const PROBLEMS_SHOWN = 10;
const MISSING_SHOWN = 3;
/** @type {Record<string, Tone>} */
const TONES = { done: "good", incomplete: "bad", damaged: "bad", failed: "bad", running: "info" };

/** Only a finished backup has totals. @param {Backup} b @param {string} text */
const total = (b, text) => (b.state === "running" || b.state === "failed" ? "–" : text);

/** Why a backup is not whole. @param {Backup} b @param {(id: string) => Resource<BackupContents>} contentsOf */
function reasons(b, contentsOf) {
  const missing = b.missing_partitions > 0 ? contentsOf(b.id).data?.missing ?? [] : [];
  return [
    b.error,
    b.damaged_objects > 0 && [`It needs ${plural(b.damaged_objects, "missing or corrupt object")}. See: `, h("code", {}, `kvorum backup verify ${b.id}`)],
    b.missing_partitions > 0 && [`It lacks ${plural(b.missing_partitions, "partition")}. See: `, h("code", {}, `kvorum backup ls ${b.id}`)],
    ...missing.slice(0, MISSING_SHOWN).map((m) => `${m.topic}${m.partition === null ? "" : `-${m.partition}`}: ${m.reason}`),
  ].map((text) => text && h("small.reason", {}, text));
}

/** @type {(contentsOf: (id: string) => Resource<BackupContents>) => Column<Backup>[]} */
const columns = (contentsOf) => [
  { title: "ID", value: (b) => b.id, cell: (b) => h("code", {}, b.id) },
  { title: "Time", value: (b) => dateTime(b.started_ms).slice(0, 19) },
  { title: "State", value: (b) => b.state, cell: (b) => [badge(TONES[b.state] ?? "plain", capital(b.state)), reasons(b, contentsOf)] },
  { title: "Made by", value: (b) => (b.scheduled ? "Schedule" : "Command") },
  { title: "Topics", numeric: true, value: (b) => b.topics, cell: (b) => total(b, number(b.topics)) },
  { title: "Groups", numeric: true, value: (b) => b.groups, cell: (b) => total(b, number(b.groups)) },
  { title: "Size", numeric: true, value: (b) => b.data_bytes, cell: (b) => total(b, bytes(b.data_bytes)) },
  { title: "Uploaded", numeric: true, value: (b) => b.uploaded_bytes, cell: (b) => total(b, bytes(b.uploaded_bytes)) },
];

/** @param {Backups} status */
const notices = ({ backups, progress, restore }) => [
  backups.slice(-1).map((b) => b.error && notice("bad", `Backup ${b.id} has failed: ${b.error}`)),
  progress && notice("info", `Backup ${progress.sequence} has saved ${number(progress.partitions_done)} of ${plural(progress.partitions, "partition")}.`),
  progress?.obstacle && notice("warn", `Retrying: ${progress.obstacle}`),
  restore?.running && [
    notice("info", `Restoring backup ${restore.backup}: ${bytes(restore.done_bytes)} of ${bytes(restore.total_bytes)}.`),
    restore.problems.slice(0, PROBLEMS_SHOWN).map((p) => notice(p.lasting ? "bad" : "warn", p.text)),
  ],
  restore?.phase === "done" && restore.omissions.length === 0
    && notice("good", `The restore of backup ${restore.backup} finished at ${dateTime(restore.ended_ms ?? 0).slice(0, 19)}.`),
  restore?.omissions.slice(0, PROBLEMS_SHOWN).map((text) => notice("bad", `The restore of backup ${restore.backup} is incomplete. ${text}`)),
];

/** @param {Bucket} bucket @param {boolean} outdated */
const summary = (bucket, outdated) => [
  h("div.card.tiles", {}, facts(outdated ? { Bucket: conditionBadge(bucket.state), "Last backup": "Unknown" } : {
    Bucket: conditionBadge(bucket.state),
    "Last backup": bucket.last_backup ? `${duration(bucket.last_backup.age_ms)} ago` : "None",
    Schedule: bucket.backup_interval_ms > 0 ? `Every ${duration(bucket.backup_interval_ms)}` : "None",
    "Tiered records": bytes(bucket.remote_bytes),
    "Upload lag": bytes(bucket.upload_lag_bytes),
  })),
  h("p.muted", {}, "Bucket: ", h("code", {}, bucket.name)),
];

/** @type {Page} */
export function backupsPage(signal) {
  /** Polled only once a bucket is known, because the query fails without one. @type {Resource<Backups> | undefined} */
  let status;
  /** Of the incomplete backups that have been shown. @type {Map<string, Resource<BackupContents>>} */
  const contents = new Map();
  /** @param {string} id */
  function contentsOf(id) {
    const resource = contents.get(id) ?? once(signal, () => get("backup", { id }));
    contents.set(id, resource);
    return resource;
  }
  const list = table("Backups of this cluster", columns(contentsOf), {
    none: () => empty("No backups", ["Make one with ", h("code", {}, "kvorum backup create")]),
  });
  return () => loaded(cluster.overview, ({ bucket, metadata_outdated: outdated }) => {
    if (!bucket) {
      return h("div.card", {}, empty("No bucket", ["Backups and tiered topics need ", h("code", {}, "kvorum.bucket.dir"), " or an S3 bucket."]));
    }
    status ??= poll(signal, () => get("backups"));
    return [summary(bucket, outdated), loaded(status, (s) => [notices(s), list(s.backups.toReversed())])];
  });
}
