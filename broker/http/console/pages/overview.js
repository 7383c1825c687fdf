// Health in words, the nodes, the last failover and live traffic.
import { chart } from "../lib/chart.js";
import { cluster, ifCurrent } from "../lib/cluster.js";
import { h } from "../lib/dom.js";
import { byteRate, bytes, capital, duration, millis, number, plural, sentence, short } from "../lib/format.js";
import { badge, conditionBadge, facts, href, icon, isOld, loaded, notice, toneOf } from "../lib/widgets.js";
import { eventTable } from "./events.js";
import { viewsTable } from "./quorum.js";
import { failoversOf, timeline } from "./timeline.js";

/** @type {Record<Overview["verdict"], Tone>} */
export const VERDICT_TONES = { healthy: "good", degraded: "warn", unavailable: "bad" };

/** @param {Overview} o */
function healthText(o) {
  const sentences = o.node_list.filter((n) => n.state !== "running").map((n) => `Node ${n.node_id} is ${n.state.toLowerCase()}.`);
  if (!o.metadata_changes) sentences.unshift("The cluster has no quorum.");
  if (o.verdict === "healthy") sentences.push("All nodes are up and all replicas are in sync.");
  if (o.verdict === "degraded" && o.problems.length === 0) sentences.push("Every partition has a leader and enough replicas in sync.");
  if (o.metadata_changes && o.voters > 1) {
    sentences.push(o.spare_voters > 0 ? `The quorum can lose ${plural(o.spare_voters, "node")}.` : "The quorum cannot lose another node.");
  }
  return sentences.join(" ");
}

/** Without a quorum, a node may have no metadata at all. @param {Overview} o @param {number} count */
const partitionCount = (o, count) => number(o.metadata_changes || o.partitions.total > 0 ? ifCurrent(count) : null);

/** @param {Overview} o */
const health = (o) => h(`section.card.health.${VERDICT_TONES[o.verdict]}`, { "aria-label": "Health" },
  icon(isOld(cluster.overview) ? "warn" : VERDICT_TONES[o.verdict]),
  h("div", { role: "status" }, isOld(cluster.overview)
    ? [h("h2", {}, "Unknown"), h("p", {}, `At its last response, the cluster was ${o.verdict}.`)]
    : [h("h2", {}, capital(o.verdict)), h("p", {}, healthText(o))]),
  facts({
    Nodes: `${o.nodes_up} / ${o.nodes}`,
    Partitions: partitionCount(o, o.partitions.total),
    "Under-replicated": partitionCount(o, o.partitions.under_replicated),
    Leaderless: partitionCount(o, o.partitions.leaderless),
  }));

/** @param {ClusterNode} node */
export const inSyncText = (node) => (ifCurrent(node.assigned) === null ? "–" : `${number(node.in_sync)} / ${number(node.assigned)}`);

/** @param {IndirectNode} node */
const reachText = (node) => (node.error === undefined ? "controller only" : `not reachable from this node (${node.error})`);

/** @param {ClusterNode} node */
function nodeCard(node) {
  const detail = node.responded ? `version ${node.version}` : node.up ? reachText(node) : node.error;
  return h(`section.card.node.${toneOf(node.condition)}`, { "aria-label": `Node ${node.node_id}` },
    h("header", {},
      h("h2", {}, h("a.name", { href: href("brokers", { name: String(node.node_id) }) }, `Node ${node.node_id}`)),
      node.role === "controller" && badge("info", "Controller"),
      node.cordoned && badge("plain", "Cordoned"),
      conditionBadge(node.condition)),
    h("p.summary", {}, `${node.host ?? "?"}:${node.port} · ${detail}`),
    facts({
      Leaders: number(ifCurrent(node.leading)),
      "In sync": inSyncText(node),
      ...(node.responded
        ? { Data: bytes(ifCurrent(node.disk_bytes) ?? undefined), Free: bytes(node.storage.free_bytes ?? undefined), Uptime: duration(node.uptime_ms) }
        : { "Last seen": node.seen_age_ms === undefined ? "never" : `${duration(node.seen_age_ms)} ago` }),
    }));
}

/** @type {Page} */
export function overviewPage() {
  const failover = timeline();
  const views = viewsTable();
  const events = eventTable("Events");
  const charts = [
    chart("Throughput", { bytesIn: "Produced", bytesOut: "Consumed" }, byteRate, 1024),
    chart("Records and requests", { records: "Records", requests: "Requests" }, (value) => `${short(value)}/s`),
    chart("Produce latency", { p50: "Median", p99: "p99", sync: "Disk sync p99" }, millis),
  ];
  return () => loaded(cluster.overview, (o) => {
    const now = cluster.samples.at(-1)?.at ?? Date.now();
    const outages = failoversOf(o).map((f) => ({ from: now - f.age_ms, to: now - f.age_ms + (f.outage_ms ?? f.returned_ms ?? f.age_ms) }));
    return [
      health(o),
      o.problems.length > 0 && notice("bad", o.problems.map((text) => h("p", {}, sentence(text)))),
      o.warnings.length > 0 && notice("warn", o.warnings.map((text) => h("p", {}, sentence(text)))),
      h("div.columns", {}, o.node_list.map(nodeCard)),
      !o.metadata_changes && views(o.node_list),
      failover(o),
      h("div.columns", {}, charts.map((draw) => draw(cluster.samples, outages))),
      events(o.events.toReversed()),
    ];
  });
}
