// Producing one record.
import { get, resourceOf } from "../lib/api.js";
import { h, withValue } from "../lib/dom.js";
import { topicSchemas } from "../lib/subjects.js";
import { consent, field, input, Pairs, select } from "./fields.js";

/** @type {[string, string][]} */
const PARTITIONERS = [["", "Java and kafkajs"], ["librdkafka", "librdkafka (Python, .NET, C)"], ["sarama", "sarama (Go)"]];

/** @param {string} text */
function jsonHint(text) {
  if (!/^\s*[[{]/.test(text)) return "The value is written as UTF-8, exactly as it is here.";
  try {
    JSON.parse(text);
    return "Valid JSON.";
  } catch {
    return "This is not valid JSON. It will be written as it is.";
  }
}

/** @param {{partition: number, offset: number, partitions?: {partition: number}[]}} report */
function written({ partition, offset, partitions = [] }) {
  dispatchEvent(new Event("produced")); // the list of records does not poll
  if (partitions.length > 1) return `Wrote the tombstone to partitions ${partitions.map((p) => p.partition).sort((a, b) => a - b).join(", ")}.`;
  return `Wrote the record to partition ${partition} at offset ${offset}.`;
}

/** @param {string} topic @returns {import("../lib/change.js").Form} */
export function recordForm(topic) {
  const state = { key: "", value: "", partition: "", message: "", partitioner: "", keyVersion: "" };
  const headers = new Pairs("header");
  let tombstone = false;
  let everywhere = false;
  let plain = false;
  const byKey = () => Boolean(state.key) && !state.partition;
  const loading = topicSchemas(topic);
  const schemas = resourceOf(loading);
  // A tombstone erases only the same bytes, and those include the id of the key's schema.
  const keySubject = resourceOf(loading.then(({ key }) => (key ? /** @type {Promise<Subject>} */ (get("subject", { name: key.subject })) : undefined)));
  const keyVersions = () => keySubject.data?.versions.filter((v) => !v.deleted).toReversed() ?? [];
  /** @param {"key" | "value"} part */
  const schemaOf = (part) => (part === "key" && keyVersions().find((v) => String(v.version) === state.keyVersion)) || schemas.data?.[part];
  /** @param {"key" | "value"} part */
  const expected = (part) => ((part === "key" ? state.key : !tombstone) ? schemaOf(part) : undefined);
  /** @param {"key" | "value"} part */
  const option = (part, message = "") => {
    const schema = plain ? undefined : expected(part);
    return schema && `${schema.subject}:${schema.version}${message && `:${message}`}`;
  };
  /** @param {"key" | "value"} part */
  const schemaHint = (part) => {
    const schema = !plain && schemaOf(part);
    return schema && `Enter JSON. It is encoded with version ${schema.version} of ${schema.subject}.`;
  };
  const change = () => ({
    command: "produce",
    operands: [topic],
    options: {
      partition: state.partition || undefined,
      partitioner: (byKey() && !tombstone && state.partitioner) || undefined,
      "all-partitions": (byKey() && tombstone && everywhere) || undefined,
      key: state.key || undefined,
      header: headers.rows.map(({ name, value }) => `${name}=${value}`),
      ...(tombstone ? { tombstone } : { value: state.value }),
      schema: option("value", state.message.trim()),
      "schema-key": option("key"),
    },
    expect: { exists: true },
  });
  const risk = consent(change, () => (schemas.error
    ? `The record is written as plain text, because the topic's schemas are unknown: ${schemas.error.message}`
    : plain && Boolean(expected("key") ?? expected("value")) && "Consumers that expect the schema may stop at this record."));
  return {
    title: `Produce a record to ${topic}`,
    verb: "Produce",
    fields: () => [
      h("div.row", {},
        field("Key", input(state, "key", { placeholder: "None", autofocus: true }), schemaHint("key")),
        field("Partition", input(state, "partition", { type: "number", min: 0, placeholder: !state.key ? "Any" : tombstone ? "Where the key is" : "By the key" }))),
      !plain && keyVersions().length > 1 && field("Schema of the key",
        select(state, "keyVersion", keyVersions().map((v) => [String(v.version), `Version ${v.version}, id ${v.id}`])), "With another id, it is another key."),
      field("Value", h("textarea", { rows: 6, spellcheck: "false", disabled: tombstone, oninput: withValue((value) => (state.value = value)) }),
        tombstone ? "In a compacted topic, this deletes the key's earlier records." : schemaHint("value") || jsonHint(state.value)),
      h("label.check", {}, h("input", { type: "checkbox", onchange: () => (tombstone = !tombstone) }), "Tombstone (null)"),
      byKey() && (tombstone
        ? h("label.check", { "data-key": "everywhere" }, h("input", { type: "checkbox", checked: everywhere, onchange: () => (everywhere = !everywhere) }),
          "Write to all partitions, without a search")
        : field("Hash like", select(state, "partitioner", PARTITIONERS))),
      headers.view(),
      (schemas.data?.key ?? schemas.data?.value)
        && h("label.check", {}, h("input", { type: "checkbox", onchange: () => (plain = !plain) }), "Write plain text, without the schema"),
      !plain && expected("value")?.type === "PROTOBUF" && field("Message type", input(state, "message", { placeholder: "The schema's first" })),
      risk.view(),
    ],
    change,
    ready: () => Boolean(schemas.data ?? schemas.error) && risk.given(),
    repeats: true,
    done: written,
    partly: written,
  };
}
