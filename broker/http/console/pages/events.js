// The cluster's recent events in words.
import { h } from "../lib/dom.js";
import { dateTime, plural, time } from "../lib/format.js";
import { table } from "../lib/table.js";
import { empty, icon } from "../lib/widgets.js";

const HALF_DAY_MS = 12 * 3600 * 1000;

/** @param {ClusterEvent} event @returns {[Tone, string]} */
function describe({ kind, node_id: id, other_id: other, count = 0, term, reason }) {
  const partitions = plural(count, "partition");
  const why = reason ? ` (${reason.replaceAll("_", " ")})` : "";
  switch (kind) {
    case "link_lost": return ["bad", `The connection to node ${id} closed`];
    case "peer_dead": return ["bad", `Node ${id} was declared dead${why}`];
    case "peer_back": return ["good", `Node ${id} reconnected`];
    case "controller": return ["info", `Node ${id} became the controller in term ${term}`];
    case "registered": return ["info", `Node ${id} registered`];
    case "fenced": return ["bad", `Node ${id} was fenced`];
    case "unfenced": return ["good", `Node ${id} was unfenced and serves clients`];
    case "stopping": return ["warn", `Node ${id} began a controlled shutdown`];
    case "isr_left": return ["warn", `Node ${id} left the ISR of ${partitions}${why}`];
    case "isr_joined": return ["good", `Node ${id} joined the ISR of ${partitions}`];
    case "leaders_moved":
      if (other === undefined) return ["bad", `Node ${id} left ${partitions} without a leader`];
      return ["info", `Node ${other} took over ${partitions}${id === undefined ? "" : ` from node ${id}`}`];
    default: return ["info", `${kind}${why}`];
  }
}

/** @type {Column<ClusterEvent>[]} */
const COLUMNS = [
  {
    title: "Event",
    value: (event) => describe(event)[1],
    cell: (event) => {
      const [tone, text] = describe(event);
      return h(`span.event.${tone}`, {}, icon(tone), text);
    },
  },
  {
    title: "Time",
    numeric: true,
    value: (event) => event.wall_ms,
    cell: (event) => h("span.muted", {}, (event.age_ms < HALF_DAY_MS ? time : dateTime)(event.wall_ms)),
  },
];

/** @param {string} title */
export const eventTable = (title) => table(title, COLUMNS, { pageSize: 10, key: (event) => [event.wall_ms, event.kind, event.node_id], none: () => empty("No recent events") });
