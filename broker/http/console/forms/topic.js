// Creating a topic, adding partitions to it, and deleting it.
import { get, plan, resourceOf } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, number } from "../lib/format.js";
import { entry } from "../lib/units.js";
import { facts, href, loaded, notice } from "../lib/widgets.js";
import { consent, field, input, Pairs, select } from "./fields.js";

const GROUPS_NAMED = 5;
const COMMON_CONFIGS = ["compression.type", "max.message.bytes", "min.insync.replicas", "remote.storage.enable", "retention.bytes", "segment.bytes", "segment.ms"];

/** @returns {import("../lib/change.js").Form} */
export function createTopicForm() {
  const state = { name: "", partitions: "", replicas: "", retention: "", policy: "" };
  const more = new Pairs("config", { list: "common-configs" });
  const configs = () => [
    ...[{ name: "cleanup.policy", value: state.policy }, { name: "retention.ms", value: state.retention }].filter(({ value }) => value),
    ...more.rows,
  ].map(({ name, value }) => entry(name.trim(), value));
  return {
    title: "Create a topic",
    verb: "Create",
    fields: () => [
      field("Name", input(state, "name", { required: true, autofocus: true }), "Up to 249 letters, digits, dots, underscores and hyphens."),
      h("div.row", {},
        field("Partitions", input(state, "partitions", { type: "number", min: 1, placeholder: "Default" })),
        field("Replicas", input(state, "replicas", { type: "number", min: 1, placeholder: "Default" }))),
      h("div.row", {},
        field("Cleanup policy", select(state, "policy", [["", "Default"], ["delete", "Delete"], ["compact", "Compact"], ["compact,delete", "Compact and delete"]])),
        field("Retention", input(state, "retention", { placeholder: "Default" }), "As in 12 h, 7 days or unlimited.")),
      more.view(),
      h("datalist", { id: "common-configs" }, COMMON_CONFIGS.map((value) => h("option", { value }))),
    ],
    change: () => ({
      command: "topic create",
      operands: [state.name.trim()],
      options: { partitions: state.partitions || undefined, "replication-factor": state.replicas || undefined, config: configs() },
    }),
    done: (/** @type {{topics: {topic: string}[]}} */ { topics: [{ topic }] }) => `Created the topic ${topic}.`,
    next: (/** @type {{topics: {topic: string}[]}} */ { topics: [{ topic }] }) => href("topics", { name: topic }),
  };
}

/** @param {string} name @returns {import("../lib/change.js").Form} */
export function addPartitionsForm(name) {
  const state = { total: "" };
  const present = resourceOf(get("topic", { name }).then((/** @type {{topics: Topic[]}} */ { topics }) => topics[0].partitions.length));
  const change = () => ({ command: "topic alter", operands: [name], options: { partitions: state.total } });
  const effect = name === "_schemas"
    ? "A schema registry needs exactly one partition, so the built-in one refuses this."
    : "Most keys move to another partition, so consumers can get a key's new records before its old ones.";
  const reordering = consent(change, () => `${effect} Partitions cannot be removed again.`);
  return {
    title: `Add partitions to ${name}`,
    verb: "Add",
    fields: () => [
      h("div.plan", {}, loaded(present, (count) => facts({ "Partitions now": number(count) }))),
      field("New total", input(state, "total", { type: "number", min: (present.data ?? 1) + 1, required: true, autofocus: true })),
      reordering.view(),
    ],
    change,
    ready: reordering.given,
    done: () => `Added partitions to ${name}.`,
  };
}

/** @param {DeletionPlan} lost */
const losses = ({ partitions, size_bytes: size, groups, also_lost: alsoLost }) => [
  facts({ Partitions: number(partitions), "Size of all replicas": bytes(size ?? undefined), "Groups with offsets": number(groups.length) }),
  groups.length > 0 && h("p.muted", {}, `Read by ${groups.slice(0, GROUPS_NAMED).join(", ")}${groups.length > GROUPS_NAMED ? " and more" : ""}.`),
  alsoLost && notice("bad", `This is an internal topic. ${alsoLost}`),
];

/** @param {string} name @returns {import("../lib/change.js").Form} */
export function deleteTopicForm(name) {
  const state = { typed: "" };
  const change = { command: "topic rm", operands: [name] };
  /** @type {Resource<{plan: Record<string, DeletionPlan>}>} */
  const planned = resourceOf(plan(change));
  return {
    title: `Delete ${name}`,
    verb: "Delete",
    danger: true,
    fields: () => [
      h("p", {}, "This deletes the topic with all its records. ", h("code", {}, "kvorum topic restore"), " can bring it back only while it is in the trash."),
      h("div.plan", {}, loaded(planned, (data) => Object.values(data.plan).map(losses))),
      field("Type the topic's name to confirm", input(state, "typed", { autofocus: true })),
    ],
    ready: () => state.typed.trim() === name,
    change: () => change,
    done: () => `Deleted the topic ${name}.`,
    next: () => "#/topics",
  };
}
