// One failover, step by step, with a lane for each node. The steps lie between a millisecond and hours
// apart, so they get equal columns instead of a common scale.
import { h, withValue } from "../lib/dom.js";
import { duration, millis, plural, sum, time } from "../lib/format.js";
import { card } from "../lib/widgets.js";

/** @typedef {{id: string, title: string, ms?: number | null, absent?: string}} Step */

/** @param {number} ms */
const elapsed = (ms) => (ms < 100000 ? millis(ms) : duration(ms));

/** The recorded failovers, and the losses that no controller has acted on. Newest first.
 * @param {Overview} overview @returns {Failover[]} */
export const failoversOf = ({ failovers, pending_failovers: pending = [] }) =>
  [...pending.map((f) => ({ ...f, pending: true })), ...failovers].sort((a, b) => a.age_ms - b.age_ms);

/** @param {Failover | undefined} f @returns {Step[]} */
function stepsOf(f) {
  const unknown = f?.start_known === false && "unknown";
  const absent = unknown || (f?.pending ? "waiting" : "not needed");
  const awaited = f?.removed ? "removed" : "waiting";
  const detected = { id: "detected", title: "Detected", ms: f?.detected_ms, absent };
  const elected = { id: "elected", title: "Controller elected", ms: f?.controller_ms, absent };
  return [
    { id: "lost", title: unknown && !f?.pending ? "Fenced" : f?.stopped ? "Stopping" : "Lost", ms: unknown && f?.pending ? null : f && 0, absent },
    ...((elected.ms ?? Infinity) < (detected.ms ?? 0) ? [elected, detected] : [detected, elected]),
    { id: "moved", title: "Leaders moved", ms: f?.leaders_moved_ms, absent: unknown || (f?.pending ? "waiting" : "none") },
    { id: "returned", title: "Returned", ms: f?.returned_ms, absent: awaited },
    { id: "synced", title: "Back in sync", ms: f?.in_sync_ms, absent: awaited },
  ];
}

/** What happened to this node in this step.
 * @param {Failover} f @param {Step} step @param {number} id @returns {[Tone, string] | undefined} */
function markOf(f, step, id) {
  if (typeof step.ms !== "number") return undefined;
  if (id !== f.node_id) {
    const gained = sum(f.new_leaders.filter((each) => each.node_id === id).map((each) => each.count));
    if (step.id === "elected" && id === f.controller_id) return ["info", "new controller"];
    return step.id === "moved" && gained > 0 ? ["info", `+${plural(gained, "leader")}`] : undefined;
  }
  /** @type {Record<string, [Tone, string]>} */
  const marks = {
    lost: ["bad", f.start_known === false ? "down" : f.stopped ? "shutting down" : f.silent ? "last heard" : "connection lost"],
    detected: ["bad", "declared dead"],
    moved: ["bad", `−${plural(f.leaders_moved, "leader")}`],
    returned: ["warn", "catching up"],
    synced: ["good", "in sync"],
  };
  return marks[step.id];
}

/** @param {number} id @param {Failover | undefined} f @param {Step[]} steps @param {boolean} wasDown */
function lane(id, f, steps, wasDown) {
  let tone = wasDown ? "bad" : "good";
  return h("tr", {}, h("th", { scope: "row" }, `Node ${id}`), steps.map((step) => {
    const mark = f && markOf(f, step, id);
    const before = tone;
    if (mark && id === f.node_id) tone = mark[0];
    return h("td", {}, h(`i.rail.${before}`), h(`i.rail.after.${tone}`),
      mark && h(`span.mark.${mark[0]}`, { title: mark[1] }, h("span", {}, mark[1])));
  }));
}

/** @param {Failover | undefined} f */
function summary(f) {
  if (!f) return "No recent failover. Kill a node, even the one that serves this page, and each step appears here.";
  if (f.start_known === false) {
    return `Node ${f.node_id} ${f.pending ? "is down" : `was fenced at ${time(f.wall_ms)}, ${duration(f.age_ms)} ago`}. When it was lost is unknown.`;
  }
  const what = `Node ${f.node_id} ${f.stopped ? "shut down" : f.silent ? "fell silent" : "was lost"} at ${time(f.wall_ms)}, ${duration(f.age_ms)} ago. `;
  if (f.pending) return `${what}No controller has replaced it yet.`;
  if (typeof f.leaders_moved_ms !== "number") return `${what}No partition got a new leader.`;
  return [what, h("strong", {}, `${plural(f.leaders_moved, "partition")} had a new leader after ${elapsed(f.leaders_moved_ms)}.`)];
}

export function timeline() {
  let chosen = 0;
  let known = 0;
  return (/** @type {Overview} */ overview) => {
    const all = failoversOf(overview);
    if (all.length !== known) [chosen, known] = [0, all.length];
    const f = all.at(chosen);
    const steps = stepsOf(f);
    /** @param {ClusterNode} node */
    const wasDown = (node) => {
      const earlier = all.slice(chosen + 1).find((other) => other.node_id === node.node_id);
      if (f?.pending && f.start_known === false && f.node_id === node.node_id) return true;
      if (f && earlier) return earlier.age_ms - (earlier.returned_ms ?? Infinity) < f.age_ms;
      return !node.up && !all.some((other) => other.node_id === node.node_id);
    };
    const picker = all.length > 1 && h("select",
      { "aria-label": "Failover", "data-key": known, onchange: withValue((value) => (chosen = Number(value))) },
      all.map((each, i) => h("option", { value: i }, `Node ${each.node_id} at ${time(each.wall_ms).slice(0, 8)}`)));
    return card("Failover timeline", picker,
      h("p.summary", {}, summary(f)),
      h("table.timeline", {},
        h("thead", {}, h("tr", {}, h("td"), steps.map(({ id, title, ms, absent }) => h("th", { scope: "col", "data-step": id }, title,
          typeof ms === "number" ? h("strong", {}, elapsed(ms)) : h("em", {}, f ? absent : "–"))))),
        h("tbody", {}, overview.node_list.map((node) => lane(node.node_id, f, steps, wasDown(node))))));
  };
}
