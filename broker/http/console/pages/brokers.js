// The nodes, and one node's listeners, log directories, replicas and configs.
import { get, poll } from "../lib/api.js";
import { cluster, ifCurrent } from "../lib/cluster.js";
import { h } from "../lib/dom.js";
import { bytes, capital, duration, number } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, conditionBadge, dated, empty, facts, href, link, loaded, notice, tabs } from "../lib/widgets.js";
import { configTable } from "./configs.js";
import { inSyncText } from "./overview.js";

/** @param {ClusterNode} node */
function stateBadges(node) {
  const failing = node.directories.length > 1 && node.directories.find((dir) => dir.state !== "online");
  return [
    conditionBadge(node.condition),
    failing && badge("warn", `Directory ${failing.state}`),
    node.cordoned && badge("plain", "Cordoned"),
  ];
}

/** @param {ClusterNode} node */
const rolesText = (node) => capital([!node.controller_only && "broker",
  node.role === "controller" ? "active controller" : node.voter && "voter"].filter(Boolean).join(", ") || "observer");

/** @param {ClusterNode} node */
const freeBytes = (node) => (node.responded ? node.storage.free_bytes ?? undefined : undefined);

/** Its figure is that of the fullest volume. @param {ClusterNode} node */
const freeText = (node) => `${bytes(freeBytes(node))}${node.responded && node.directories.length > 1 ? " or more" : ""}`;

/** @param {ClusterNode} node */
const dataBytes = (node) => (node.responded ? ifCurrent(node.disk_bytes) ?? undefined : undefined);

/** @type {Column<ClusterNode>[]} */
const NODE_COLUMNS = [
  { title: "Node", value: (n) => n.node_id, cell: (n) => h("a.name", { href: href("brokers", { name: String(n.node_id) }) }, `Node ${n.node_id}`) },
  { title: "State", value: (n) => n.condition, cell: stateBadges },
  { title: "Roles", value: rolesText },
  { title: "Address", value: (n) => `${n.host ?? "?"}:${n.port}` },
  { title: "Rack", value: (n) => n.rack },
  { title: "Version", value: (n) => (n.responded ? n.version : null) },
  { title: "Leaders", numeric: true, value: (n) => ifCurrent(n.leading) },
  { title: "Replicas", numeric: true, value: (n) => ifCurrent(n.assigned) },
  { title: "Data", numeric: true, value: dataBytes, cell: (n) => bytes(dataBytes(n)) },
  { title: "Free", numeric: true, value: freeBytes, cell: freeText },
];

/** @param {LogDir} dir */
const usedShare = ({ total_bytes: total, free_bytes: free }) => (total && free !== null ? 1 - free / total : null);

/** @param {LogDir} dir */
function usage(dir) {
  const share = usedShare(dir);
  return share === null ? "–" : [h("progress", { value: share, "aria-label": "Used" }), `${number(100 * share)} % of ${bytes(dir.total_bytes ?? undefined)}`];
}

/** @type {Column<LogDir>[]} */
const DIR_COLUMNS = [
  { title: "Path", value: (d) => d.path, cell: (d) => d.path && h("code", { title: d.path }, d.path) },
  {
    title: "State",
    value: (d) => d.condition,
    cell: (d) => [conditionBadge(d.condition), d.cordoned && badge("plain", "Cordoned"), d.metadata && badge("plain", "Metadata"), d.reason && h("small.event", {}, d.reason)],
  },
  { title: "Volume used", value: usedShare, cell: usage },
  { title: "Leaders", numeric: true, value: (d) => ifCurrent(d.leaders) },
  { title: "Replicas", numeric: true, value: (d) => ifCurrent(d.replicas) },
  { title: "Data", numeric: true, value: (d) => d.log_bytes, cell: (d) => bytes(d.log_bytes ?? undefined) },
  { title: "Free", numeric: true, value: (d) => d.free_bytes, cell: (d) => bytes(d.free_bytes ?? undefined) },
];

/** @param {number | null} leftMs */
const certificateText = (leftMs) => (leftMs === null ? "–" : leftMs <= 0 ? "Expired" : `Expires in ${duration(leftMs)}`);

/** @type {Column<Listener>[]} */
const LISTENER_COLUMNS = [
  { title: "Name", value: (l) => l.name },
  { title: "Advertised address", value: (l) => `${l.host.includes(":") ? `[${l.host}]` : l.host}:${l.port}` },
  { title: "Certificate", value: (l) => certificateText(l.certificate_left_ms) },
];

/** @param {Replica} r */
const replicaRole = (r) => (r.leader ? "Leader" : r.preferred ? "Follower, preferred leader" : "Follower");

/** @type {Column<Replica>[]} */
const REPLICA_COLUMNS = [
  { title: "Topic", value: (r) => r.topic, cell: (r) => link("topics", r.topic) },
  { title: "Partition", value: (r) => r.partition },
  { title: "Role", value: replicaRole, cell: (r) => badge(r.leader && r.condition !== "offline" ? "info" : "plain", replicaRole(r)) },
  { title: "State", value: (r) => r.condition, cell: (r) => conditionBadge(r.condition) },
  { title: "Log directory", value: (r) => r.log_dir },
  { title: "Size", numeric: true, value: (r) => r.size_bytes, cell: (r) => bytes(r.size_bytes ?? undefined) },
];

/** @param {string} id */
const nodeNamed = (id) => cluster.overview.data?.node_list.find((node) => String(node.node_id) === id);

/** A node that leads nothing has no leaders in any directory, whatever the metadata says. @param {ClusterNode | undefined} node */
const directoriesOf = (node) => node?.directories.map((dir) => ({ ...dir, leaders: Math.min(dir.leaders, node.leading) })) ?? [];

/** @type {Page} */
export function brokersPage() {
  const list = table("All nodes", NODE_COLUMNS, { searchable: false });
  return () => loaded(cluster.overview, (o) => list(o.node_list));
}

/** @param {AbortSignal} signal @param {string} id @returns {View} */
function detailsTab(signal, id) {
  /** @type {Resource<Broker>} */
  const broker = poll(signal, () => get("broker", { id }));
  const dirs = table("Log directories", DIR_COLUMNS, { searchable: false, none: () => empty("Not known", "Only a running broker reports its directories.") });
  const listeners = table("Listeners", LISTENER_COLUMNS, { searchable: false });
  const replicas = table("Replicas", REPLICA_COLUMNS, { key: (r) => [r.topic, r.partition], none: () => empty("No replicas to show") });
  return () => [
    nodeNamed(id) && dated(cluster.overview, dirs(directoriesOf(nodeNamed(id)))),
    cluster.overview.data?.metadata_outdated ? empty("The replicas are unknown", "No node has caught up with a controller since its start.") : loaded(broker, (b) => [listeners(b.listeners), replicas(b.replicas.toSorted((x, y) => (y.size_bytes ?? 0) - (x.size_bytes ?? 0)))]),
  ];
}

/** @param {ClusterNode} node */
function threadLoad(node) {
  const pools = node.responded ? node.threads.filter((t) => t.count > 0) : [];
  return pools.length > 0 && h("p", {}, "Busiest thread of each pool, in % of a core: ",
    pools.map((t) => `${t.pool} ${number(t.busiest_percent)}`).join(", "));
}

/** @param {ClusterNode} node */
const summary = (node) => [
  !node.up && notice("bad", `This node cannot be reached (${node.error}).`),
  node.up && "error" in node && notice("warn", `This node runs, but the node that serves this page cannot reach it (${node.error}).`),
  h("div.card.tiles.many", {}, facts({
    State: stateBadges(node),
    Roles: rolesText(node),
    Rack: node.rack ?? "–",
    Version: node.responded ? node.version : "–",
    Uptime: node.responded ? duration(node.uptime_ms) : "–",
    Leaders: number(ifCurrent(node.leading)),
    "Replicas in sync": inSyncText(node),
    "Free space": freeText(node),
  })),
  threadLoad(node),
];

/** @type {Page} */
export function brokerPage(signal, params) {
  const name = params.get("name") ?? "";
  const current = params.get("tab") === "configuration" ? "configuration" : "details";
  const view = current === "details" ? detailsTab(signal, name) : configTable(signal, "broker", name);
  return () => {
    const node = nodeNamed(name);
    return [
      node ? loaded(cluster.overview, () => summary(node)) : [null, null],
      tabs("Broker", { details: "Details", configuration: "Configuration" }, current, (tab) => href("brokers", { name, tab })),
      current === "configuration" && node?.controller_only
        ? empty("This node is only a controller", ["To see or change its configs, use ", h("code", {}, "kafka-configs.sh --bootstrap-controller"), " of Apache Kafka."])
        : current === "configuration" && node?.up === false ? empty("Not available", "Only a running broker reports its configuration.") : view(),
    ];
  };
}
