// Classic, consumer, share and streams groups, and their lag.
import { get, poll } from "../lib/api.js";
import { chart, WINDOW_MS } from "../lib/chart.js";
import { h } from "../lib/dom.js";
import { dateTime, number, short, sum } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, empty, facts, link, loaded, noneVisible, notice } from "../lib/widgets.js";
import { nodeName } from "./quorum.js";

/** @param {string} state */
const stateBadge = (state) => badge(state === "Stable" ? "good" : state === "Empty" ? "plain" : "warn", state);

/** @param {GroupSummary} group */
const lagOf = ({ topics }) => (topics.length === 0 || topics.some((t) => t.lag === null) ? null : sum(topics.map((t) => t.lag ?? 0)));

/** @param {GroupSummary} group */
const waitingOf = ({ topics }) => sum(topics.map((t) => t.waiting ?? 0));

/** The lag includes the records that a delayed topic holds back. @param {number | null} lag */
const lagText = (lag, waiting = 0) => [number(lag), lag !== null && waiting > 0
  && h("small.muted", { title: "The topic's delay holds these records back, so they are not late." }, ` (${number(waiting)} waiting)`)];

/** @type {Column<GroupSummary>[]} */
const GROUP_COLUMNS = [
  { title: "Group", value: (g) => g.group, cell: (g) => link("groups", g.group) },
  { title: "Type", value: (g) => g.type },
  { title: "State", value: (g) => g.state, cell: (g) => stateBadge(g.state) },
  { title: "Topics", value: (g) => g.topics.map((t) => t.topic).join(", ") || null },
  { title: "Coordinator", value: (g) => nodeName(g.coordinator_id) },
  { title: "Members", numeric: true, value: (g) => g.members },
  { title: "Lag", numeric: true, value: lagOf, cell: (g) => lagText(lagOf(g), waitingOf(g)) },
];

/** @type {(share: boolean) => Column<GroupOffset>[]} */
const offsetColumns = (share) => [
  { title: "Topic", value: (o) => o.topic, cell: (o) => link("topics", o.topic) },
  { title: "Partition", value: (o) => o.partition },
  share ? { title: "Members", numeric: true, value: (o) => o.members } : { title: "Member", value: (o) => o.member_id },
  { title: share ? "Start" : "Committed", numeric: true, value: (o) => o.committed },
  { title: "Log end", numeric: true, value: (o) => o.log_end },
  { title: "Lag", numeric: true, value: (o) => o.lag, cell: (o) => lagText(o.lag, o.waiting) },
];

/** @type {Column<Member>[]} */
const MEMBER_COLUMNS = [
  { title: "Member", value: (m) => m.member_id },
  { title: "Client", value: (m) => m.client_id },
  { title: "Instance", value: (m) => m.instance_id },
  { title: "Host", value: (m) => m.host },
];

/** @type {Column<StreamsMember>[]} */
const TASK_COLUMNS = [
  { title: "Member", value: (m) => m.member_id },
  { title: "Process", value: (m) => m.process_id },
  { title: "Endpoint", value: (m) => m.endpoint },
  { title: "Active", value: (m) => m.active_tasks.join(" ") },
  { title: "Standby", value: (m) => m.standby_tasks.join(" ") },
];

/** Totals of an incomplete list would look like good news, so they are dashes.
 * @param {Resource<Lag>} lag @param {string} title @param {Column<GroupSummary>[]} columns @param {string} topic for the hint
 * @param {(totals: Record<string, Child>) => Child} showTotals @returns {View} */
function groupList(lag, title, columns, topic, showTotals) {
  const list = table(title, columns, {
    none: () => (lag.data?.complete
      ? noneVisible("groups", ["Start one with ", h("code", {}, `kvorum consume ${topic} --group NAME`)])
      : empty("The groups are unknown", "Their coordinators did not respond.")),
  });
  return () => loaded(lag, ({ groups, complete }) => {
    /** @param {number} value */
    const total = (value) => number(complete ? value : null);
    const lags = groups.flatMap((g) => g.topics.map((t) => t.lag));
    return [
      !complete && notice("warn", "Some groups or offsets could not be read, so this list is incomplete."),
      showTotals({
        Groups: total(groups.length),
        Members: total(sum(groups.map((g) => g.members))),
        Rebalancing: total(groups.filter((g) => /Rebalance|Assigning|Reconciling/.test(g.state)).length),
        "Total lag": !complete || (lags.length > 0 && lags.every((each) => each === null))
          ? "–" : lagText(sum(lags.map((each) => each ?? 0)), sum(groups.map(waitingOf))),
      }),
      list(groups),
    ];
  });
}

/** @type {Page} */
export const groupsPage = (signal) =>
  groupList(poll(signal, () => get("lag")), "All groups", GROUP_COLUMNS, "TOPIC", (totals) => h("div.card.tiles", {}, facts(totals)));

/** The groups that read one topic, and their lag in it. @type {Page} */
export function consumersTab(signal, params) {
  const topic = params.get("name") ?? "";
  const columns = GROUP_COLUMNS.filter((column) => column.title !== "Topics");
  return groupList(poll(signal, () => get("lag", { topic })), "Consumers", columns, /^[\w.-]+$/.test(topic) ? topic : "TOPIC", () => null);
}

/** @param {Group} group */
const totalLag = (group) => (group.total_lag_known ? group.total_lag : null);

/** @type {Page} */
export function groupPage(signal, params) {
  /** @type {import("../lib/chart.js").Sample[]} */
  let samples = [];
  const group = poll(signal, async () => {
    /** @type {{groups: Group[]}} */
    const { groups: [found] } = await get("group", { name: params.get("name") ?? "" });
    const at = Date.now();
    samples = [...samples.filter((s) => at - s.at <= WINDOW_MS), { at, values: { lag: totalLag(found) ?? NaN } }];
    return found;
  });
  const history = chart("Lag", { lag: "Records behind" }, short);
  const offsets = table("Offsets", offsetColumns(false), { none: () => empty("No committed offsets") });
  const shareOffsets = table("Offsets", offsetColumns(true), { none: () => empty("No start offsets") });
  const members = table("Members", MEMBER_COLUMNS, { none: () => empty("No consumer is connected") });
  const tasks = table("Tasks", TASK_COLUMNS, { none: () => empty("No instance is running") });
  return () => loaded(group, (g) => [
    h("div.card.tiles", {}, facts({
      Type: g.type,
      State: stateBadge(g.state),
      "Total lag": lagText(totalLag(g), g.total_waiting),
      Members: number(g.members.length),
      Assignor: g.protocol || "–",
      Coordinator: nodeName(g.coordinator_id),
    })),
    g.last_rebalance && h("p", {}, `Last rebalance at ${dateTime(g.last_rebalance.time_ms)}: ${g.last_rebalance.reason}`),
    history(samples),
    (g.type === "share" ? shareOffsets : offsets)(g.partitions),
    members(g.members),
    g.type === "streams" && tasks(/** @type {StreamsMember[]} */ (g.members)),
  ]);
}
