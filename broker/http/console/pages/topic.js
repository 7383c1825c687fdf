// One topic: its records, consumers, partitions and configuration.
import { get, HttpError, poll } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, capital, duration, number, sum } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, conditionBadge, dated, facts, href, link, loaded, notice } from "../lib/widgets.js";
import { configTable } from "./configs.js";
import { consumersTab } from "./groups.js";
import { nodeName } from "./quorum.js";
import { recordsTab } from "./records.js";
import { recordCount, sizeOf } from "./topics.js";

/** @param {Partition} p */
const stateBadges = (p) => [conditionBadge(p.condition), p.adding.length + p.removing.length > 0 && badge("info", "Moving")];

/** @param {Partition} p */
const replicas = (p) => p.log_ends.map(({ node_id: id, lag, condition }) => {
  if (condition === "offline") return badge("bad", `Node ${id} offline`);
  if (condition !== "out of sync") return badge(id === p.leader ? "info" : "plain", String(id));
  return p.adding.includes(id) ? badge("plain", `Node ${id} copying`) : badge("warn", `Node ${id} behind${lag ? ` by ${number(lag)}` : ""}`);
});

/** @param {Partition} p */
const uploadState = ({ tier }) => (tier?.error ? [badge("warn", "Retrying"), h("div.event", {}, tier.error)] : tier && badge("good", "OK"));

/** @type {Column<Partition>[]} */
const TIER_COLUMNS = [
  { title: "Partition", value: (p) => p.partition },
  { title: "Uploads", value: (p) => p.tier?.error, cell: uploadState },
  { title: "Local start", numeric: true, value: (p) => p.tier?.local_start },
  { title: "Remote end", numeric: true, value: (p) => p.tier?.remote_end },
  { title: "Local size", numeric: true, value: (p) => p.size_bytes, cell: (p) => bytes(p.size_bytes ?? undefined) },
  { title: "Remote size", numeric: true, value: (p) => p.tier?.remote_bytes, cell: (p) => bytes(p.tier?.remote_bytes) },
  { title: "Upload lag", numeric: true, value: (p) => p.tier?.upload_lag_bytes, cell: (p) => bytes(p.tier?.upload_lag_bytes ?? undefined) },
];

/** @type {WeakMap<AbortSignal, Resource<{topics: Topic[]}>>} */
const polls = new WeakMap();

/** The page and its tab share one poll. @param {AbortSignal} signal @param {string} name */
function pollTopic(signal, name) {
  /** @type {Resource<{topics: Topic[]}>} */
  const topic = polls.get(signal) ?? poll(signal, () => get("topic", { name }));
  polls.set(signal, topic);
  return topic;
}

/** @type {Page} */
function partitionsTab(signal, params) {
  const name = params.get("name") ?? "";
  const topic = pollTopic(signal, name);
  /** @type {Column<Partition>[]} */
  const columns = [
    {
      title: "Partition",
      value: (p) => p.partition,
      cell: (p) => h("a.name", { href: href("topics", { name, partition: String(p.partition) }) }, p.partition),
    },
    { title: "State", value: (p) => p.condition, cell: stateBadges },
    { title: "Leader", value: (p) => nodeName(p.leader) },
    { title: "Replicas", value: (p) => p.replicas.join(), cell: replicas },
    { title: "ISR", value: (p) => p.isr.join(", ") },
    { title: "Epoch", numeric: true, value: (p) => p.leader_epoch },
    { title: "Log start", numeric: true, value: (p) => p.log_start },
    { title: "Last stable", numeric: true, value: (p) => p.last_stable_offset },
    { title: "High watermark", numeric: true, value: (p) => p.high_watermark },
    { title: "Size", numeric: true, value: (p) => p.size_bytes, cell: (p) => bytes(p.size_bytes ?? undefined) },
  ];
  const list = table("Partitions", columns);
  const tiers = table("Tiered storage", TIER_COLUMNS, { searchable: false });
  return () => loaded(topic, ({ topics: [{ partitions }] }) => [
    list(partitions),
    partitions.some((p) => p.tier) && tiers(partitions),
  ]);
}

/** @type {Page} */
const configurationTab = (signal, params) => configTable(signal, "topic", params.get("name") ?? "");

/** @param {Topic} topic */
function summary({ partitions, configs, size_bytes: size, remote_bytes: remote }) {
  const policy = configs?.find((config) => config.name === "cleanup.policy")?.value;
  const counted = partitions.every((p) => p.high_watermark !== null && p.log_start !== null);
  const offsets = counted ? sum(partitions.map((p) => Math.max(0, (p.high_watermark ?? 0) - (p.log_start ?? 0)))) : null;
  return h("section.card.tiles.topic-summary", { "aria-label": "Summary" }, facts({
    "Estimated records": recordCount(offsets, policy),
    "Size of all replicas": sizeOf(size ?? undefined, partitions.some((p) => p.log_ends.some((replica) => replica.condition === "offline"))),
    ...(remote !== null && { "Remote size": bytes(remote) }),
    Partitions: number(partitions.length),
    "Not in sync": number(partitions.filter((p) => p.condition !== "in sync").length),
    "Replicas / min ISR": `${number(partitions[0] && partitions[0].replicas.length - partitions[0].adding.length)} / ${number(partitions[0]?.min_isr)}`,
    Cleanup: policy ?? "–",
  }));
}

const TABS = Object.entries({ records: recordsTab, consumers: consumersTab, partitions: partitionsTab, configuration: configurationTab });

/** @type {Page} */
export function topicPage(signal, params) {
  const name = params.get("name") ?? "";
  const [current, open] = TABS.find(([tab]) => tab === params.get("tab")) ?? TABS[0];
  const topic = pollTopic(signal, name);
  const delayMs = () => Number(topic.data?.topics[0]?.configs?.find((config) => config.name === "kvorum.delivery.delay.ms")?.value ?? 0);
  const view = open(signal, params, delayMs);
  return () => {
    const found = topic.data?.topics[0];
    return [
      found?.mirror && notice("info", ["This topic is a read-only copy, made by the mirror ", link("mirrors", found.mirror.name), "."]),
      delayMs() > 0 && notice("info", `Consumers get each record ${duration(delayMs())} after its append. The console also shows the records that still wait.`),
      found && topic.error && (current === "records" || current === "consumers") && notice("warn", `Showing older figures: ${topic.error.message}`),
      found ? dated(topic, summary(found)) : !topic.error && h("div.card.loading.tiles"),
      h("nav.tabs", { "aria-label": "Topic" }, TABS.map(([tab]) =>
        h("a", { href: href("topics", { name, tab }), "aria-current": tab === current && "page" }, capital(tab)))),
      topic.error instanceof HttpError && [403, 404].includes(topic.error.status) ? loaded(topic, () => null) : view(),
    ];
  };
}
