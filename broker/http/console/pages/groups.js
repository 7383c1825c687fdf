// Classic, consumer, share and streams groups, and their lag.
import { get, poll, session } from "../lib/api.js";
import { chart, WINDOW_MS } from "../lib/chart.js";
import { h } from "../lib/dom.js";
import { dateTime, duration, number, plural, short, sum } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, empty, facts, href, link, loaded, noneVisible, notice } from "../lib/widgets.js";
import { nodeName } from "./quorum.js";
import { openTransactions, transactionsHref } from "./transactions.js";

/** @param {string} state */
const stateBadge = (state) => badge(state === "Stable" ? "good" : state === "Empty" ? "plain" : "warn", state);

const STUCK_NOTICES_MAX = 5;

/** @param {string} state @param {number} stuck partitions */
const groupBadge = (state, stuck) => (stuck > 0
  ? [badge("bad", "Stuck"), h("small.muted", { title: `${plural(stuck, "partition")} stuck` }, ` ${state}`)] : stateBadge(state));

/** @param {number | null | undefined} ms */
const ageText = (ms) => (typeof ms === "number" ? duration(ms) : "–");

/** @param {{topic: string, partition: number, unread_offset: number | null}} place @param {Child} text */
const recordLink = ({ topic, partition, unread_offset: offset }, text) =>
  h("a.name", { href: href("topics", { name: topic, partition: String(partition), record: String(offset) }) }, text);

/** @param {StuckPartition} s @param {Child} prefix */
const stuckText = (s, prefix = null) => h("p", {}, prefix,
  `${s.topic}-${s.partition} has been stuck at offset ${s.unread_offset} for ${ageText(s.stuck_ms)}. `,
  s.member_id !== null && ["Its member is ", h("bdi", {}, s.client_id || s.member_id), ` at ${s.host}. `],
  s.member_id === null && (s.members > 0 ? "Its members take no records. Check them, and the group's dead-letter topic if it has one. " : "No member has it. "),
  recordLink(s, "Show the record"));

/** The page's address may set another limit than the default. @param {URLSearchParams} params @returns {Record<string, string>} */
const stuckParams = (params) => (params.has("stuck_after") ? { stuck_after: params.get("stuck_after") ?? "" } : {});

/** @param {number | undefined} count */
const unknownAges = (count) => Boolean(count) && notice("warn", `The age of ${plural(count ?? 0, "unread record")} or of its commit is not known, `
  + "so a stuck partition may not be marked. A node may be busy, or an upgrade may be unfinished.");

/** @param {number} count @param {string} noun */
const moreStuck = (count, noun) => count > STUCK_NOTICES_MAX && h("p", {}, h("strong", {}, `In all, ${plural(count, noun)} are stuck.`));

/** The transaction behind which all the lag of a partition, or of a topic, lies. Such a lag has no age, because none of it is readable.
 * @param {{topic: string, partition?: number, lag: number | null, waiting?: number, lag_ms?: number | null, unread_offset?: number | null}} place */
const blockerOf = ({ topic, partition, lag, waiting = 0, lag_ms: ms, unread_offset: unread = null }) => (ms === 0 && unread === null && (lag ?? 0) > waiting
  ? openTransactions().find((t) => t.topic === topic && t.partition === (partition ?? t.partition)) : undefined);

/** @param {(PartitionTransaction | undefined)[]} blockers @param {number | null | undefined} ms of the records that are readable */
function unreadText(blockers, ms) {
  const blocker = blockers.find(Boolean);
  return blocker && !ms ? h("a", { href: transactionsHref(blocker) }, badge("warn", "Open transaction")) : ageText(ms);
}

/** @param {PartitionTransaction} t */
const blockedText = (t) => h("p", {},
  `In ${t.topic}-${t.partition}, consumers with read_committed wait at offset ${t.first_offset} for a transaction that ${t.hanging ? "hangs" : `has been open for ${duration(t.age_ms)}`}. `,
  h("a.name", { href: transactionsHref(t) }, "Show the transaction"));

/** @param {GroupTotals} group */
const totalLag = (group) => (group.total_lag_known ? group.total_lag : null);

/** The lag includes the records that a delayed topic holds back. @param {number | null} lag */
const lagText = (lag, waiting = 0) => [number(lag), lag !== null && waiting > 0
  && h("small.muted", { title: "The topic's delay holds these records back, so they are not late." }, ` (${number(waiting)} waiting)`)];

/** @type {Column<GroupSummary>[]} */
const GROUP_COLUMNS = [
  { title: "Group", value: (g) => g.group, cell: (g) => link("groups", g.group) },
  { title: "Type", value: (g) => g.type },
  { title: "State", value: (g) => (g.longest_stuck ? `Stuck ${g.state}` : g.state), cell: (g) => groupBadge(g.state, g.stuck_partitions) },
  { title: "Coordinator", value: (g) => nodeName(g.coordinator_id) },
  { title: "Members", numeric: true, value: (g) => g.members },
  { title: "Oldest unread", numeric: true, value: (g) => g.lag_ms, cell: (g) => unreadText(g.topics.map(blockerOf), g.lag_ms) },
  { title: "Lag", numeric: true, value: totalLag, cell: (g) => lagText(totalLag(g), g.total_waiting) },
  { title: "Topics", value: (g) => g.topics.map((t) => t.topic).join(", ") || null },
];

/** A member's id usually begins with its client id, which the cell does not repeat. @type {Column<GroupOffset>} */
const OWNER_COLUMN = {
  title: "Member",
  value: (o) => o.member_id && `${o.client_id} ${o.host} ${o.member_id}`,
  cell: (o) => o.member_id && [o.client_id, h("small", { title: o.member_id }, `${o.host} · ${o.member_id.replace(`${o.client_id}-`, "…")}`)],
};

/** @type {(share: boolean) => Column<GroupOffset>[]} */
const offsetColumns = (share) => [
  { title: "Topic", value: (o) => o.topic, cell: (o) => link("topics", o.topic) },
  { title: "Partition", value: (o) => o.partition },
  share ? { title: "Members", numeric: true, value: (o) => o.members } : OWNER_COLUMN,
  { title: share ? "Start" : "Committed", numeric: true, value: (o) => o.committed },
  { title: "Log end", numeric: true, value: (o) => o.log_end },
  {
    title: "Oldest unread",
    numeric: true,
    value: (o) => o.lag_ms,
    cell: (o) => [o.stuck && [badge("bad", "Stuck"), " "], typeof o.unread_offset === "number" ? recordLink(o, ageText(o.lag_ms)) : unreadText([blockerOf(o)], o.lag_ms)],
  },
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
  return () => loaded(lag, ({ groups, complete, too_many: tooMany, unknown_ages: unknown }) => {
    /** @param {number} value */
    const total = (value) => number(complete ? value : null);
    const lags = groups.map(totalLag);
    // A group without members may have been stopped on purpose, so those come last.
    const stuck = [...groups].sort((a, b) => b.members - a.members).flatMap(({ group, longest_stuck: s }) => (s ? [{ group, s }] : []));
    return [
      stuck.length > 0 && notice("bad", [stuck.slice(0, STUCK_NOTICES_MAX).map(({ group, s }) => stuckText(s, [link("groups", group), ": "])), moreStuck(stuck.length, "group")]),
      complete && unknownAges(unknown),
      !complete && notice("warn", tooMany
        ? "There are too many groups to show all. Those with members were taken first. kvorum group ls lists every group."
        : "Some groups or offsets could not be read, so this list is incomplete."),
      showTotals({
        Groups: total(groups.length),
        Members: total(sum(groups.map((g) => g.members))),
        Rebalancing: total(groups.filter((g) => /Rebalance|Assigning|Reconciling/.test(g.state)).length),
        "Total lag": !complete || (lags.length > 0 && lags.every((each) => each === null))
          ? "–" : lagText(sum(lags.map((each) => each ?? 0)), sum(groups.map((g) => g.total_waiting ?? 0))),
      }),
      list(groups),
    ];
  });
}

/** @type {Page} */
export const groupsPage = (signal, params) =>
  groupList(poll(signal, () => get("lag", stuckParams(params))), "All groups", GROUP_COLUMNS, "TOPIC", (totals) => h("div.card.tiles", {}, facts(totals)));

/** The groups that read one topic, and their lag in it. @type {Page} */
export function consumersTab(signal, params) {
  const topic = params.get("name") ?? "";
  const columns = GROUP_COLUMNS.filter((column) => column.title !== "Topics");
  return groupList(poll(signal, () => get("lag", { topic })), "Consumers", columns, /^[\w.-]+$/.test(topic) ? topic : "TOPIC", () => null);
}

/** Adds the client and host of each partition's member. @param {Group} group @returns {Group} */
function withOwners(group) {
  const members = new Map(group.members.map((m) => [m.member_id, m]));
  const owner = (/** @type {Member | undefined} */ m) => ({ client_id: m?.client_id ?? null, host: m?.host ?? null });
  return { ...group, partitions: group.partitions.map((p) => ({ ...p, ...owner(members.get(p.member_id ?? "")) })) };
}

/** The longest first. @param {Group} group */
const stuckPartitions = ({ partitions }) => partitions.filter((p) => p.stuck).sort((a, b) => (b.stuck_ms ?? 0) - (a.stuck_ms ?? 0));

/** @param {Group} group */
function blockedNotice({ partitions }) {
  const blockers = partitions.flatMap((p) => blockerOf(p) ?? []);
  return blockers.length > 0 && notice("warn", blockers.slice(0, STUCK_NOTICES_MAX).map(blockedText));
}

/** A coordinator leaves out the offsets of topics that the user may not describe. @param {string} what */
const noOffsets = (what) => () => (session.user ? empty(`No ${what} to show`, "You see only those of topics that you may describe.") : empty(`No ${what}`));

/** @type {Page} */
export function groupPage(signal, params) {
  /** @type {import("../lib/chart.js").Sample[]} */
  let samples = [];
  const group = poll(signal, async () => {
    /** @type {{groups: Group[]}} */
    const { groups: [found] } = await get("group", { name: params.get("name") ?? "", ...stuckParams(params) });
    const at = Date.now();
    samples = [...samples.filter((s) => at - s.at <= WINDOW_MS), { at, values: { lag: totalLag(found) ?? NaN } }];
    return withOwners(found);
  });
  const history = chart("Lag", { lag: "Records behind" }, short);
  const offsets = table("Offsets", offsetColumns(false), { key: (o) => [o.topic, o.partition], none: noOffsets("committed offsets") });
  const shareOffsets = table("Offsets", offsetColumns(true), { key: (o) => [o.topic, o.partition], none: noOffsets("start offsets") });
  const members = table("Members", MEMBER_COLUMNS, { none: () => empty("No consumer is connected") });
  const tasks = table("Tasks", TASK_COLUMNS, { none: () => empty("No instance is running") });
  return () => loaded(group, (g) => [
    g.stuck_partitions > 0 && notice("bad", [stuckPartitions(g).slice(0, STUCK_NOTICES_MAX).map((s) => stuckText(s)), moreStuck(g.stuck_partitions, "partition")]),
    blockedNotice(g),
    unknownAges(g.unknown_ages),
    h("div.card.tiles", {}, facts({
      Type: g.type,
      State: groupBadge(g.state, g.stuck_partitions),
      "Total lag": lagText(totalLag(g), g.total_waiting),
      "Oldest unread": unreadText(g.partitions.map(blockerOf), g.lag_ms),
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
