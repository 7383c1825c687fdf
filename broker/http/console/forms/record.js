// Producing one record.
import { resourceOf } from "../lib/api.js";
import { h, withValue } from "../lib/dom.js";
import { topicSchemas } from "../lib/subjects.js";
import { consent, field, input, Pairs } from "./fields.js";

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

/** @param {string} topic @returns {import("../lib/change.js").Form} */
export function recordForm(topic) {
  const state = { key: "", value: "", partition: "", message: "" };
  const headers = new Pairs("header");
  let tombstone = false;
  let plain = false;
  const schemas = resourceOf(topicSchemas(topic));
  /** @param {"key" | "value"} part */
  const expected = (part) => ((part === "key" ? state.key : !tombstone) ? schemas.data?.[part] : undefined);
  /** @param {"key" | "value"} part */
  const option = (part, message = "") => {
    const schema = plain ? undefined : expected(part);
    return schema && `${schema.subject}:${schema.version}${message && `:${message}`}`;
  };
  /** @param {"key" | "value"} part */
  const schemaHint = (part) => {
    const schema = !plain && schemas.data?.[part];
    return schema && `Enter JSON. It is encoded with version ${schema.version} of ${schema.subject}.`;
  };
  const change = () => ({
    command: "produce",
    operands: [topic],
    options: {
      partition: state.partition || undefined,
      key: state.key || undefined,
      header: headers.rows.map(({ name, value }) => `${name}=${value}`),
      ...(tombstone ? { tombstone } : { value: state.value }),
      schema: option("value", state.message.trim()),
      "schema-key": option("key"),
    },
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
        field("Partition", input(state, "partition", { type: "number", min: 0, placeholder: state.key ? "By the key" : "Any" }))),
      field("Value", h("textarea", { rows: 6, spellcheck: "false", disabled: tombstone, oninput: withValue((value) => (state.value = value)) }),
        tombstone ? "In a compacted topic, this deletes the key's earlier records." : schemaHint("value") || jsonHint(state.value)),
      h("label.check", {}, h("input", { type: "checkbox", onchange: () => (tombstone = !tombstone) }), "Tombstone (null)"),
      headers.view(),
      (schemas.data?.key ?? schemas.data?.value)
        && h("label.check", {}, h("input", { type: "checkbox", onchange: () => (plain = !plain) }), "Write plain text, without the schema"),
      !plain && expected("value")?.type === "PROTOBUF" && field("Message type", input(state, "message", { placeholder: "The schema's first" })),
      risk.view(),
    ],
    change,
    ready: () => Boolean(schemas.data ?? schemas.error) && risk.given(),
    done(/** @type {{partition: number, offset: number}} */ { partition, offset }) {
      dispatchEvent(new Event("reopen")); // the list of records does not poll
      return `Wrote the record to partition ${partition} at offset ${offset}.`;
    },
  };
}
