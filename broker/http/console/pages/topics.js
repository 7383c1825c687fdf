// The list of topics, with their size and traffic.
import { get, poll } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { byteRate, bytes, number, sum } from "../lib/format.js";
import { remember, table } from "../lib/table.js";
import { badge, facts, link, loaded, noneVisible } from "../lib/widgets.js";

/** @param {Traffic | undefined} before @param {Traffic} after */
function usageByTopic(before, after) {
  /** @type {Map<string, {size: number, remote?: number, produced?: number, consumed?: number}>} */
  const usage = new Map();
  for (const node of after.nodes) {
    const then = before?.nodes.find((other) => other.node_id === node.node_id && other.uptime_ms < node.uptime_ms);
    const earlier = new Map(then?.topics.map((topic) => [topic.name, topic]));
    for (const topic of node.topics) {
      const total = usage.get(topic.name) ?? { size: 0 };
      const old = earlier.get(topic.name);
      usage.set(topic.name, total);
      total.size += topic.size_bytes;
      if (topic.remote_bytes !== undefined) total.remote = (total.remote ?? 0) + topic.remote_bytes;
      if (!then || !old) continue;
      const seconds = (node.uptime_ms - then.uptime_ms) / 1000;
      total.produced = (total.produced ?? 0) + Math.max(0, topic.produce_bytes - old.produce_bytes) / seconds;
      total.consumed = (total.consumed ?? 0) + Math.max(0, topic.fetch_bytes - old.fetch_bytes) / seconds;
    }
  }
  return usage;
}

/** Only the nodes that respond report their replicas. @param {number | undefined} size @param {boolean} partial */
export const sizeOf = (size, partial) => (!partial ? bytes(size) : size ? `≥ ${bytes(size)}` : "–");

/** @param {TopicSummary} topic */
const lacksReplicas = (topic) => topic.leaderless + topic.under_replicated > 0;

/** @param {{size: number, remote?: number} | undefined} used @param {boolean} partial */
const sizeText = (used, partial) => sizeOf(used?.size, partial) + (used?.remote === undefined ? "" : ` + ${bytes(used.remote)} remote`);

/** @param {TopicSummary} topic @returns {[Tone, string]} */
function stateOf(topic) {
  if (topic.leaderless > 0) return ["bad", `${number(topic.leaderless)} leaderless`];
  return topic.under_replicated > 0 ? ["warn", `${number(topic.under_replicated)} under-replicated`] : ["good", "In sync"];
}

/** Compaction removes records but keeps their offsets, which are all that can be counted cheaply.
 * @param {number | null | undefined} offsets @param {string | null | undefined} policy */
export const recordCount = (offsets, policy) => h("span",
  { title: "Offsets from the log start to the high watermark. Transaction markers and compacted records count too." },
  Boolean(offsets) && policy?.includes("compact") && "≤ ", number(offsets));

/** @type {Page} */
export function topicsPage(signal) {
  /** @type {Traffic | undefined} */
  let traffic;
  let internal = Boolean(history.state?.internal);
  /** @type {Resource<{topics: TopicSummary[]}>} */
  const topics = poll(signal, () => get("topics"));
  const usage = poll(signal, async () => {
    const before = traffic;
    traffic = /** @type {Traffic} */ (await get("traffic"));
    return usageByTopic(before, traffic);
  });
  const contents = poll(signal, async () => {
    /** @type {{topics: TopicContents[]}} */
    const all = await get("contents");
    return new Map(all.topics.map((topic) => [topic.name, topic]));
  });
  /** @param {TopicSummary} topic */
  const held = (topic) => (contents.error ? undefined : contents.data?.get(topic.name));
  /** @param {TopicSummary} topic */
  const used = (topic) => usage.data?.get(topic.name);
  /** @type {Column<TopicSummary>[]} */
  const columns = [
    { title: "Name", value: (t) => t.name, cell: (t) => link("topics", t.name) },
    { title: "State", value: (t) => stateOf(t)[1] + (t.mirror ? " Mirrored" : ""), cell: (t) => [badge(...stateOf(t)), t.mirror && badge("info", "Mirrored")] },
    { title: "Cleanup", value: (t) => held(t)?.cleanup_policy },
    { title: "Partitions", numeric: true, value: (t) => t.partitions },
    { title: "Replicas", numeric: true, value: (t) => t.replication_factor },
    { title: "Produced", numeric: true, value: (t) => used(t)?.produced, cell: (t) => byteRate(used(t)?.produced) },
    { title: "Consumed", numeric: true, value: (t) => used(t)?.consumed, cell: (t) => byteRate(used(t)?.consumed) },
    { title: "Records", numeric: true, value: (t) => held(t)?.offsets, cell: (t) => recordCount(held(t)?.offsets, held(t)?.cleanup_policy) },
    { title: "Size", numeric: true, value: (t) => used(t)?.size, cell: (t) => sizeText(used(t), lacksReplicas(t)) },
  ];
  const list = table("All topics", columns, {
    none: () => noneVisible("topics", ["Create one with ", h("code", {}, "kvorum topic create NAME")]),
  });
  return () => loaded(topics, (data) => {
    const shown = data.topics.filter((topic) => internal || !topic.internal);
    return [
      h("div.card.tiles", {}, facts({
        Topics: number(shown.length),
        Partitions: number(sum(shown.map((t) => t.partitions))),
        "Under-replicated": number(sum(shown.map((t) => t.under_replicated))),
        "Size of all replicas": sizeOf(usage.data && sum(shown.map((t) => used(t)?.size ?? 0)), shown.some((t) => !used(t) || lacksReplicas(t))),
      })),
      list(shown, h("label.check", {},
        h("input", { type: "checkbox", checked: internal, onchange: () => remember("internal", internal = !internal) }), "Internal topics")),
    ];
  });
}
