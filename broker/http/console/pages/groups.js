// Classic, consumer, share and streams groups, and their lag.
import { get, poll } from "../lib/api.js";
import { chart, WINDOW_MS } from "../lib/chart.js";
import { h } from "../lib/dom.js";
import { dateTime, number, short, sum } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, empty, facts, link, loaded, notice } from "../lib/widgets.js";
import { nodeName } from "./quorum.js";

/** @param {string} state */
const stateBadge = (state) => badge(state === "Stable" ? "good" : state === "Empty" ? "plain" : "warn", state);

/** @param {GroupSummary} group */
const lagOf = ({ topics }) => (topics.length === 0 || topics.some((t) => t.lag === null) ? null : sum(topics.map((t) => t.lag ?? 0)));

/** @type {Column<GroupSummary>[]} */
const GROUP_COLUMNS = [
  { title: "Group", value: (g) => g.group, cell: (g) => link("groups", g.group) },
  { title: "Type", value: (g) => g.type },
  { title: "State", value: (g) => g.state, cell: (g) => stateBadge(g.state) },
  { title: "Topics", value: (g) => g.topics.map((t) => t.topic).join(", ") || null },
  { title: "Coordinator", value: (g) => nodeName(g.coordinator_id) },
  { title: "Members", numeric: true, value: (g) => g.members },
  { title: "Lag", numeric: true, value: lagOf },
];

/** @type {(share: boolean) => Column<GroupOffset>[]} */
const offsetColumns = (share) => [
  { title: "Topic", value: (o) => o.topic, cell: (o) => link("topics", o.topic) },
  { title: "Partition", value: (o) => o.partition },
  share ? { title: "Members", numeric: true, value: (o) => o.members } : { title: "Member", value: (o) => o.member_id },
  { title: share ? "Start" : "Committed", numeric: true, value: (o) => o.committed },
  { title: "Log end", numeric: true, value: (o) => o.log_end },
  { title: "Lag", numeric: true, value: (o) => o.lag },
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
 * @param {(totals: Record<string, string>) => Child} showTotals @returns {View} */
function groupList(lag, title, columns, topic, showTotals) {
  const list = table(title, columns, {
    none: () => (lag.data?.complete
      ? empty("No groups to show", ["Start one with ", h("code", {}, `kvorum consume ${topic} --group NAME`)])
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
        "Total lag": lags.length > 0 && lags.every((each) => each === null) ? "–" : total(sum(lags.map((each) => each ?? 0))),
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
      "Total lag": number(totalLag(g)),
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
