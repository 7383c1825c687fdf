// Resetting a group's offsets. The change commits exactly the offsets that were previewed.
import { get, plan, resourceOf } from "../lib/api.js";
import { h, redraw } from "../lib/dom.js";
import { plural, sum } from "../lib/format.js";
import { commandLine } from "../lib/shell.js";
import { table } from "../lib/table.js";
import { loaded, notice } from "../lib/widgets.js";
import { field, input, select } from "./fields.js";

/** By option, with the label and attributes of its argument.
 * @type {Record<string, {label: string, argument?: [string, import("../lib/dom.js").Attributes]}>} */
const TARGETS = {
  "to-earliest": { label: "The first record" },
  "to-latest": { label: "The end" },
  "to-datetime": { label: "A time", argument: ["Local time", { type: "datetime-local", step: 1 }] },
  "to-offset": { label: "An offset", argument: ["Offset", { type: "number", min: 0 }] },
  "shift-by": { label: "A shifted offset", argument: ["Records forward, or back if negative", { type: "number" }] },
};

/** @param {PlannedOffset} p */
const shift = ({ from, to }) => (from === null || to === null ? null : to - from);

/** @type {Column<PlannedOffset>[]} */
const COLUMNS = [
  { title: "Topic", value: (p) => p.topic },
  { title: "Partition", numeric: true, value: (p) => p.partition },
  { title: "From", numeric: true, value: (p) => p.from },
  { title: "To", numeric: true, value: (p) => p.to },
  { title: "Lag after", numeric: true, value: (p) => (p.to === null ? null : p.log_end - p.to) },
];

/** @param {PlannedOffset[]} partitions */
function effect(partitions) {
  const shifts = partitions.map((p) => shift(p) ?? 0);
  const skipped = sum(shifts.filter((n) => n > 0));
  const repeated = Math.abs(sum(shifts.filter((n) => n < 0)));
  const fresh = partitions.filter((p) => p.from === null);
  const passed = sum(fresh.map((p) => (p.to ?? p.log_start) - p.log_start));
  const steps = [
    skipped > 0 && `skip ${plural(skipped, "offset")}`,
    repeated > 0 && `read ${plural(repeated, "offset")} again`,
    fresh.length > 0 && `get its first offset in ${plural(fresh.length, "partition")}${passed > 0 ? `, with ${plural(passed, "offset")} left unread` : ""}`,
  ].filter(Boolean);
  return notice(skipped + passed > 0 ? "warn" : "info", steps.length > 0 ? `The group will ${steps.join(" and ")}.` : "No committed offset moves.");
}

/** @param {ResetPlan} report */
function committed({ partitions }) {
  const done = partitions.filter((p) => p.status === "done");
  const topics = [...new Set(done.map((p) => p.topic))].join(", ");
  return `Reset the offsets of ${plural(done.length, "partition")}${done.length < partitions.length ? `, in ${topics}` : ""}.`;
}

/** @param {string} group @returns {import("../lib/change.js").Form} */
export function resetForm(group) {
  /** Also has each target's argument. @type {Record<string, string>} */
  const state = { target: "to-earliest", topic: "", partitions: "" };
  const offsets = table("New offsets", COLUMNS, { searchable: false, pageSize: 6, key: (p) => [p.topic, p.partition] });
  /** @type {string[]} */
  let topics = [];
  /** @type {{of: string, result: Resource<ResetPlan>} | undefined} */
  let preview;
  get("group", { name: group }).then((/** @type {{groups: Group[]}} */ { groups: [found] }) => {
    topics = [...new Set(found.partitions.map((p) => p.topic))];
    redraw();
  }, () => undefined); // they are only suggestions

  function argument() {
    const text = state[state.target] ?? "";
    if (!TARGETS[state.target].argument) return true;
    return (state.target === "to-datetime" && new Date(text).toJSON()) || text;
  }

  /** @returns {Change} */
  function change() {
    const topic = state.topic.trim();
    const partitions = state.partitions.trim().replace(/ *([,-]) */g, "$1");
    return { command: "group reset", operands: [group], options: { topic: topic ? [partitions ? `${topic}:${partitions}` : topic] : [], [state.target]: argument() } };
  }

  const current = () => (preview?.of === JSON.stringify(change()) ? preview.result : undefined);
  const onclick = () => (preview = { of: JSON.stringify(change()), result: resourceOf(plan(change())) });

  function fields() {
    const [label, attributes] = TARGETS[state.target].argument ?? [];
    const result = current();
    return [
      h("p.muted", {}, "Preview the new offsets. Stop the group's consumers before you reset them."),
      h("div.row", {},
        field("Topic", input(state, "topic", { placeholder: "All with offsets", list: "group-topics", autofocus: true })),
        field("Partitions", input(state, "partitions", { placeholder: "All, or as in 0,2,5-7", disabled: !state.topic.trim() }))),
      h("datalist", { id: "group-topics" }, topics.map((value) => h("option", { value }))),
      h("div.row", {},
        field("Reset to", select(state, "target", Object.entries(TARGETS).map(([option, target]) => [option, target.label]))),
        label && field(label, input(state, state.target, { ...attributes, "data-key": state.target }))),
      h("div", {}, h("button.button", { disabled: !argument(), onclick }, "Preview")),
      result && h("div.plan", {}, loaded(result, ({ partitions, in_use: inUse, new_group: isNew }) => [
        isNew && notice("warn", "This group does not exist, so the reset creates it. Check its name."),
        inUse && notice("warn", "The group has members, which would overwrite the new offsets. Stop them, and preview again."),
        effect(partitions),
        offsets(partitions),
      ])),
    ];
  }

  return {
    title: `Reset the offsets of ${group}`,
    verb: "Reset",
    danger: true,
    fields,
    change() {
      const shown = current()?.data;
      return { ...change(), expect: shown && { fingerprint: shown.fingerprint, offsets: shown.partitions.map((p) => p.to) } };
    },
    command: () => commandLine(change(), ["--yes"]),
    ready: () => current()?.data?.in_use === false,
    done: committed,
    partly: committed,
  };
}
