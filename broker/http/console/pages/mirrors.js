// Mirrors: how far each copy is, and what needs an operator.
import { get, poll } from "../lib/api.js";
import { chart, WINDOW_MS } from "../lib/chart.js";
import { h } from "../lib/dom.js";
import { byteRate, capital, duration, number, plural, sentence, short } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, empty, facts, link, loaded, notice } from "../lib/widgets.js";
import { sizeOf } from "./topics.js";

const HALTS_SHOWN = 10;
/** @type {Record<string, Tone>} */
const TONES = {
  incomplete: "warn",
  caught_up: "good", halted: "bad", retrying: "warn", paused: "warn", promoted: "plain", failed_over: "plain", writable: "plain", reversing: "warn", reversed: "plain",
};

/** @param {string} state */
const stateBadge = (state) => badge(TONES[state] ?? "info", capital(state.replace("_", " ")));

/** @param {Copy} copy */
const isWritable = (copy) => ["promoted", "failed_over", "writable", "reversed"].includes(copy.state);

/** @param {Copy} copy */
const progress = (copy) => (isWritable(copy) || copy.progress_percent === null ? "–"
  : [h("progress", { max: 100, value: copy.progress_percent, "aria-hidden": "true" }), `${copy.progress_percent} %`]);

/** @param {Copy} copy */
const behind = (copy) => (copy.lag_ms === null || isWritable(copy) ? "–" : duration(copy.lag_ms));

/** @param {number} least */
const notCopiedText = (least) => (least > 0 ? `At least ${number(least)} not copied` : "Unknown");

/** A failover has given up its lag, and a source that does not respond may have got more. @param {Copy} copy */
function lagText({ lag_records: lag, min_lag_records: least, not_copied_records: notCopied, state }) {
  if (typeof notCopied === "number" && (state === "failed_over" || state === "writable")) return notCopiedText(notCopied);
  return lag !== null ? number(lag) : least > 0 ? `At least ${number(least)}` : "Unknown";
}

/** @param {string} title @param {string} page @returns {Column<Copy>[]} */
const columns = (title, page) => [
  { title, value: (c) => c.name, cell: (c) => link(page, c.name) },
  { title: "State", value: (c) => c.state, cell: (c) => stateBadge(c.state) },
  { title: "Progress", value: (c) => c.progress_percent, cell: progress },
  { title: "Lag", numeric: true, value: (c) => c.not_copied_records || c.min_lag_records, cell: lagText },
  { title: "Behind", numeric: true, value: (c) => c.lag_ms, cell: behind },
  { title: "Halted", numeric: true, value: (c) => c.halted_partitions },
  { title: "Size", numeric: true, value: (c) => c.size_bytes, cell: (c) => sizeOf(c.size_bytes, !c.size_known) },
];

/** @type {Column<Skipped & {kind: string}>[]} */
const SKIPPED_COLUMNS = [
  { title: "Kind", value: (s) => s.kind },
  { title: "Name", value: (s) => s.name },
  { title: "Reason", value: (s) => s.reason, cell: (s) => h("div.event", {}, sentence(s.reason)) },
];

/** One for each topic with a halted partition. @param {Mirror} mirror */
const halts = (mirror) => mirror.topics.filter((t) => t.halted_partitions > 0).slice(0, HALTS_SHOWN).map((t) => {
  const first = t.partitions.find((p) => p.halt);
  return first?.halt && notice("bad", [
    h("p", {}, h("strong", {}, `${t.name}-${first.partition} has halted: `), first.halt.message),
    first.halt.remedy.split("\n").map((line) => h("p", {}, line)),
  ]);
});

/** @param {Mirror} mirror */
const skipped = (mirror) => [
  ...mirror.skipped_topics.map((s) => ({ ...s, kind: "Topic" })),
  ...mirror.deleted_topics.filter((name) => !mirror.skipped_topics.some((s) => s.name === name))
    .map((name) => ({ name, kind: "Topic", reason: "its copy was deleted here" })),
  ...mirror.skipped_groups.map((s) => ({ ...s, kind: "Group" })),
];

/** @type {Page} */
export function mirrorsPage(signal) {
  /** @type {Resource<{mirrors: MirrorSummary[]}>} */
  const all = poll(signal, () => get("mirrors"));
  /** @type {Column<MirrorSummary>[]} */
  const listed = [...columns("Mirror", "mirrors"), { title: "Source", value: (m) => m.source }];
  const list = table("All mirrors", listed, {
    none: () => empty("No mirrors", ["Copy another cluster with ", h("code", {}, "kvorum mirror create NAME --source HOST:PORT")]),
  });
  return () => loaded(all, ({ mirrors }) => list(mirrors));
}

/** @type {Page} */
export function mirrorPage(signal, params) {
  /** @type {import("../lib/chart.js").Sample[]} */
  let samples = [];
  const mirror = poll(signal, async () => {
    /** @type {{mirrors: Mirror[]}} */
    const { mirrors: [found] } = await get("mirror", { name: params.get("name") ?? "" });
    const at = Date.now();
    samples = [...samples.filter((s) => at - s.at <= WINDOW_MS), { at, values: { lag: isWritable(found) ? NaN : found.lag_records ?? NaN } }];
    return found;
  });
  const history = chart("Lag", { lag: "Records behind" }, short);
  const topics = table("Topics", columns("Topic", "topics"), { none: () => empty("No topic is copied") });
  const leftOut = table("Not copied", SKIPPED_COLUMNS, { searchable: false });
  return () => loaded(mirror, (m) => [
    m.error && notice("warn", `Retrying: ${m.error}`),
    halts(m),
    m.waiting_for.length > 0 && notice("info", `The promotion waits: ${[m.waiting_for[0].name, m.waiting_for[0].reason].filter(Boolean).join(": ")}`),
    m.offsets_wait_for && notice("info", `Group offsets wait for ${m.offsets_wait_for.name ?? "the source"}: ${m.offsets_wait_for.reason}`),
    m.hidden_topics > 0 && notice("info", `Not shown: ${plural(m.hidden_topics, "topic")} that you may not describe.`),
    h("div.card.tiles", {}, facts({
      State: stateBadge(m.state),
      Progress: progress(m),
      Lag: lagText(m),
      Behind: behind(m),
      Groups: number(m.copied_groups),
      Throttle: m.throttle_bytes > 0 ? byteRate(m.throttle_bytes) : "None",
    })),
    h("p.muted", {}, "Source: ", h("code", {}, m.source), ", cluster ", h("code", {}, m.source_cluster_id)),
    m.address_error !== null && notice("warn", "The source responds, but at none of these addresses. Replace them with kvorum mirror alter."),
    history(samples),
    topics(m.topics),
    skipped(m).length > 0 && leftOut(skipped(m)),
  ]);
}
