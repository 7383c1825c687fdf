// Transactional producers and their current transactions.
import { get, poll } from "../lib/api.js";
import { cluster } from "../lib/cluster.js";
import { h } from "../lib/dom.js";
import { dateTime, duration } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, empty, facts, href, isOld, link, loaded, noneVisible, notice } from "../lib/widgets.js";
import { nodeName } from "./quorum.js";

/** The oldest transaction of each partition that has been open for seconds. Only those who may see the overview learn of them. */
export const openTransactions = () => (isOld(cluster.overview) ? [] : cluster.overview.data?.open_transactions ?? []);

/** @param {PartitionTransaction} t */
export const transactionsHref = (t) => href("transactions", { topic: t.topic });

/** @param {string} state */
function stateBadge(state) {
  if (state.endsWith("Commit")) return badge("good", state);
  return badge(state === "Ongoing" ? "info" : state === "Empty" ? "plain" : "warn", state);
}

/** The coordinator aborts a transaction at its timeout, so an older one is stuck. @param {OpenTransaction | undefined} open */
const age = (open) => open && (open.age_ms > open.timeout_ms ? badge("warn", `${duration(open.age_ms)}, overdue`) : duration(open.age_ms));

/** @type {(open: (t: TransactionSummary) => OpenTransaction | undefined) => Column<TransactionSummary>[]} */
const columns = (open) => [
  { title: "Transactional id", value: (t) => t.transactional_id, cell: (t) => link("transactions", t.transactional_id) },
  { title: "State", value: (t) => t.state, cell: (t) => stateBadge(t.state) },
  { title: "Coordinator", value: (t) => nodeName(t.coordinator_id) },
  { title: "Producer id", value: (t) => t.producer_id },
  { title: "Age", numeric: true, value: (t) => open(t)?.age_ms, cell: (t) => age(open(t)) },
  { title: "Topics", value: (t) => open(t)?.topics?.join(", "), cell: (t) => open(t)?.topics?.map((name, i) => [i > 0 && ", ", link("topics", name)]) },
];

/** @type {(idOf: (t: PartitionTransaction) => string | undefined) => Column<PartitionTransaction>[]} */
const blockerColumns = (idOf) => [
  { title: "Topic", value: (t) => t.topic, cell: (t) => link("topics", t.topic) },
  { title: "Partition", value: (t) => t.partition },
  {
    title: "Transactional id",
    value: (t) => (t.hanging ? "Hanging" : idOf(t)),
    cell: (t) => (t.hanging ? badge("bad", "Hanging") : idOf(t) && link("transactions", idOf(t) ?? "")),
  },
  { title: "Producer id", value: (t) => t.producer_id },
  { title: "First offset", numeric: true, value: (t) => t.first_offset },
  { title: "Open for at least", numeric: true, value: (t) => t.age_ms, cell: (t) => duration(t.age_ms) },
];

/** @type {Column<Transaction["partitions"][number]>[]} */
const PARTITION_COLUMNS = [
  { title: "Topic", value: (p) => p.topic, cell: (p) => link("topics", p.topic) },
  { title: "Partition", value: (p) => p.partition },
];

/** @type {Page} */
export function transactionsPage(signal, params) {
  const topic = params.get("topic");
  /** @type {Resource<{transactions: TransactionSummary[]}>} */
  const all = poll(signal, () => get("transactions"));
  const open = poll(signal, async () => {
    /** @type {{transactions: OpenTransaction[], complete: boolean}} */
    const { transactions, complete } = await get("open-transactions");
    return { complete, byId: new Map(transactions.map((t) => [t.transactional_id, t])) };
  });
  const list = table("Transactional producers", columns((t) => (open.error ? undefined : open.data?.byId.get(t.transactional_id))), {
    none: () => (open.data?.complete === false
      ? empty("The transactions are unknown", "Their coordinators did not respond.")
      : noneVisible("transactions", ["Producers appear here when they set ", h("code", {}, "transactional.id")])),
  });
  const idOf = (/** @type {PartitionTransaction} */ t) => all.data?.transactions.find((other) => other.producer_id === t.producer_id)?.transactional_id;
  const blocked = table(`Where read_committed consumers wait${topic === null ? "" : ` in ${topic}`}`, blockerColumns(idOf),
    { searchable: false, pageSize: 10, key: (t) => [t.topic, t.partition] });
  /** Open transactions come first, and the oldest of them. @param {TransactionSummary} t */
  const rank = (t) => open.data?.byId.get(t.transactional_id)?.age_ms ?? -1;
  return () => loaded(all, ({ transactions }) => {
    const blockers = openTransactions().filter((t) => topic === null || t.topic === topic).sort((a, b) => Number(b.hanging) - Number(a.hanging) || b.age_ms - a.age_ms);
    return [
      open.data?.complete === false && notice("warn", "Some coordinators did not respond, so this list is incomplete."),
      blockers.some((t) => t.hanging) && notice("bad", ["No coordinator will end a hanging transaction. The ", h("a", { href: "#/overview" }, "overview"), " has the commands that save its records and abort it."]),
      blockers.length > 0 && blocked(blockers),
      list(transactions.toSorted((a, b) => rank(b) - rank(a))),
    ];
  });
}

/** @type {Page} */
export function transactionPage(signal, params) {
  /** @type {Resource<{transactions: Transaction[]}>} */
  const one = poll(signal, () => get("transaction", { name: params.get("name") ?? "" }));
  const partitions = table("Partitions in the transaction", PARTITION_COLUMNS, { none: () => empty("No transaction is open") });
  return () => loaded(one, ({ transactions: [t] }) => [
    h("div.card.tiles", {}, facts({
      State: stateBadge(t.state),
      Started: t.start_time_ms === null ? "–" : dateTime(t.start_time_ms).slice(5, -4),
      Timeout: duration(t.timeout_ms),
      "Producer id / epoch": `${t.producer_id} / ${t.producer_epoch}`,
      Coordinator: nodeName(t.coordinator_id),
    })),
    partitions(t.partitions),
  ]);
}
