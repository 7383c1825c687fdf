// The schema registry's subjects, and two versions of one side by side.
import { get, once, poll } from "../lib/api.js";
import { diff } from "../lib/diff.js";
import { h, withValue } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, card, empty, facts, href, link, loaded, notice } from "../lib/widgets.js";

const TYPES = new Map([["AVRO", "Avro"], ["PROTOBUF", "Protobuf"], ["JSON", "JSON Schema"]]);

/** @param {SchemaVersion} version */
const typeOf = ({ type }) => TYPES.get(type) ?? type;

/** @param {{subject: string, version: number}} to @param {string} text */
const versionLink = (to, text) => h("a.name", { href: href("schemas", { name: to.subject, version: String(to.version) }) }, text);

/** @param {Schema} schema */
const about = (schema) => h("div.schema-about", {},
  h("p", {}, `${typeOf(schema)} · id ${schema.id} `, schema.deleted && badge("warn", "Deleted")),
  schema.references.map((r) => h("p", {}, h("code", {}, r.name), " is ", versionLink(r, `${r.subject}, version ${r.version}`))),
  schema.parse_error && notice("warn", `This schema cannot be parsed: ${schema.parse_error}`));

/** @param {Schema} schema */
const single = (schema) => h("div.schema", {}, about(schema), h("pre", {}, schema.schema));

/** @param {Schema[]} schemas @param {import("../lib/diff.js").Block[]} blocks */
const sideBySide = (schemas, blocks) => h("div.schema.halves", {}, schemas.map(about), blocks.map(({ same, left, right }) => [
  h("pre", {}, left.length > 0 && h(same ? "span" : "del.bad", {}, `${left.join("\n")}\n`)),
  h("pre", {}, right.length > 0 && h(same ? "span" : "ins.good", {}, `${right.join("\n")}\n`)),
]));

/** What the schema id of a record opens. @param {AbortSignal} signal @param {string} id */
function idPage(signal, id) {
  /** @type {Resource<Schema>} */
  const schema = once(signal, () => get("schema", { id }));
  /** @type {Resource<{subjects: SchemaVersion[]}>} */
  const uses = once(signal, () => get("subjects", { id }));
  /** @type {Column<SchemaVersion>[]} */
  const columns = [
    { title: "Subject", value: (s) => s.subject, cell: (s) => versionLink(s, s.subject) },
    { title: "Version", numeric: true, value: (s) => s.version },
  ];
  const list = table("Registered as", columns, { searchable: false });
  return () => loaded(schema, (data) => [card(`Schema ${id}`, null, single(data)), loaded(uses, ({ subjects }) => list(subjects))]);
}

/** @type {Page} */
export function schemasPage(signal, params) {
  if (params.has("id")) return idPage(signal, params.get("id") ?? "");
  /** @type {Resource<{subjects: SchemaVersion[]}>} */
  const all = poll(signal, () => get("subjects"));
  /** @type {Column<SchemaVersion>[]} */
  const columns = [
    { title: "Subject", value: (s) => s.subject, cell: (s) => link("schemas", s.subject) },
    { title: "Type", value: typeOf },
    { title: "Latest version", numeric: true, value: (s) => s.version },
    { title: "Id", numeric: true, value: (s) => String(s.id) },
  ];
  const list = table("All subjects", columns, {
    none: () => empty("No subjects to show", ["Register a schema with ", h("code", {}, "kvorum schema add SUBJECT FILE")]),
  });
  return () => loaded(all, ({ subjects }) => list(subjects));
}

/** @type {Page} */
export function subjectPage(signal, params) {
  const name = params.get("name") ?? "";
  const page = once(signal, async () => {
    /** @type {Subject} */
    const subject = await get("subject", { name });
    const live = subject.versions.filter((v) => !v.deleted);
    const version = params.get("version") ?? String((live.at(-1) ?? subject.versions.at(-1))?.version);
    const base = params.get("base") ?? String(live.findLast((v) => v.version < Number(version))?.version ?? "");
    /** @type {Schema[]} */
    const schemas = await Promise.all((base ? [base, version] : [version]).map((each) => get("schema", { subject: name, version: each })));
    return { ...subject, live, chosen: { base, version }, schemas, blocks: base ? diff(schemas[0].schema, schemas[1].schema) : [] };
  });
  return () => loaded(page, ({ versions, compatibility, mode, live, chosen, schemas, blocks }) => {
    /** @param {"base" | "version"} side @param {string} label */
    const select = (side, label) => h("select", {
      "aria-label": label, onchange: withValue((value) => location.replace(href("schemas", { name, ...chosen, [side]: value }))),
    }, side === "base" && h("option", { value: "" }, "No comparison"), versions.toReversed().map(({ version, deleted }) =>
      h("option", { value: version, selected: String(version) === chosen[side] }, `Version ${version}`, deleted && " (deleted)")));
    return [
      h("div.card.tiles", {}, facts({ Versions: number(live.length), Compatibility: compatibility, Mode: mode })),
      h("section.card", { "aria-label": "Schema" },
        h("header.halves", {}, versions.length > 1 && select("base", "Compare with"), select("version", "Version")),
        chosen.base ? sideBySide(schemas, blocks) : single(schemas[0])),
    ];
  });
}
