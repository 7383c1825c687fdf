// The metadata quorum, as each node sees it.
import { cluster, ifCurrent } from "../lib/cluster.js";
import { h } from "../lib/dom.js";
import { capital, plural, sentence } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, facts, loaded, notice } from "../lib/widgets.js";
import { eventTable } from "./events.js";

/** @param {number} id */
export const nodeName = (id) => (id >= 0 ? `Node ${id}` : "None");

/** @param {(node: UpNode) => string | number | null} value */
const ifUp = (value) => (/** @type {ClusterNode} */ node) => (node.responded ? value(node) : null);

/** @type {Column<ClusterNode>[]} */
const COLUMNS = [
  { title: "Node", value: (n) => nodeName(n.node_id) },
  {
    title: "Role",
    value: (n) => n.role,
    cell: (n) => (n.up ? badge(n.role === "controller" ? "info" : "plain", capital(n.role.replace("_", "-"))) : badge("bad", "Unreachable")),
  },
  { title: "Its leader", value: ifUp((n) => nodeName(n.leader_id)) },
  {
    title: "Its connections",
    value: ifUp((n) => n.view.peers.filter((peer) => peer.connected).length),
    cell: (n) => (n.responded ? n.view.peers.toSorted((a, b) => a.node_id - b.node_id)
      .map((peer) => badge(peer.connected ? "good" : "bad", `Node ${peer.node_id}${peer.connected ? "" : " lost"}`)) : null),
  },
  { title: "Term", numeric: true, value: ifUp((n) => n.term) },
  { title: "Last index", numeric: true, value: ifUp((n) => n.last_index) },
  { title: "Committed", numeric: true, value: ifUp((n) => n.commit_index) },
  { title: "Applied", numeric: true, value: ifUp((n) => n.applied_index) },
  { title: "Partitions led", numeric: true, value: ifUp((n) => ifCurrent(n.view.leaders)) },
];

export const viewsTable = () => table("Each node's own view", COLUMNS, { searchable: false });

/** @type {Page} */
export function quorumPage() {
  const views = viewsTable();
  const elections = eventTable("Elections");
  return () => loaded(cluster.overview, (o) => [
    !o.metadata_changes && notice("bad", o.problems.map((text) => h("p", {}, sentence(text)))),
    h("div.card.tiles", {}, facts({
      Controller: nodeName(o.controller_id),
      Term: Math.max(...o.node_list.map((n) => (n.responded ? n.term : 0))),
      "Voters up": `${o.voters_up} of ${o.voters}`,
      "Can lose": plural(o.spare_voters, "voter"),
    })),
    views(o.node_list),
    elections(o.events.filter((event) => event.kind === "controller").reverse()),
  ]);
}
