// Records as rows and in detail, with their link, copy and download.
import { get, homeNode, HttpError, loginParams, once, poll, session } from "../lib/api.js";
import { create, h, redraw } from "../lib/dom.js";
import { bytes, capital, dateTime, number, plural, sentence } from "../lib/format.js";
import { bytesOf, payload, plainText, preview } from "../lib/payload.js";
import { topicSchemas } from "../lib/subjects.js";
import { badge, card, empty, facts, href, loaded, notice } from "../lib/widgets.js";

const FORMATS = { json: "JSON", text: "Text", integer: "Integer", hex: "Hex" };
const OUTCOMES_MAX = 500;
const OUTCOME_POLL_MS = 2000;
const COPIED_MS = 2000;
const ERRORS_SHOWN = 3;
/** @type {Record<string, Tone>} */
const OUTCOME_TONES = { committed: "good", aborted: "bad", open: "warn" };

/** A key, a value or a header's value, in the parameters of /api/v1/payload. @typedef {{field: string, header?: string, decode?: string}} Part */

/** @param {Outcome} record */
const idOf = (record) => `${record.partition}:${record.offset}`;

/** @param {KafkaRecord} record */
const outcome = ({ transaction }) => (transaction ? badge(OUTCOME_TONES[transaction], capital(transaction)) : "–");

/** @param {ReadError[]} errors */
export const errorNotice = (errors) => errors.length > 0 && notice("warn", [
  errors.slice(0, ERRORS_SHOWN).map(({ partition, error }) => h("p", {}, `Partition ${partition}: ${error}`)),
  errors.length > ERRORS_SHOWN && h("p", {}, `And ${plural(errors.length - ERRORS_SHOWN, "more error")}.`)]);

/** Browsers have no clipboard API for plain HTTP beyond localhost. @param {string} text */
async function copyText(text) {
  if (await navigator.clipboard?.writeText(text).then(() => true, () => false)) return;
  /** @param {ClipboardEvent} event */
  const fill = (event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", fill);
  const copied = document.execCommand("copy");
  document.removeEventListener("copy", fill);
  if (!copied) throw new Error("the browser refused to copy. Select the text instead, or download it");
}

/** The type keeps the browser from rendering the bytes. @param {Uint8Array<ArrayBuffer>} data @param {string} name */
function save(data, name) {
  const url = URL.createObjectURL(new Blob([data], { type: "application/octet-stream" }));
  /** @type {HTMLElement} */ (create(h("a", { href: url, download: name }))).click();
  setTimeout(() => URL.revokeObjectURL(url), 60000);
}

/** How one page shows its records. */
export class RecordView {
  format = "json";
  /** The text to highlight. @type {RegExp | undefined} */
  sought;
  /** @type {Set<string>} */
  expanded = new Set();
  /** The button that was pressed last, and how that went. @type {{id: string, label: string, error?: Error} | undefined} */
  pressed;
  /** The topic's delivery delay. */
  delayMs = 0;

  /** @param {AbortSignal} signal @param {string} topic @param {() => KafkaRecord[]} shown */
  constructor(signal, topic, shown) {
    this.topic = topic;
    this.schemas = once(signal, () => topicSchemas(topic));
    poll(signal, () => this.updateOutcomes(shown()), () => OUTCOME_POLL_MS);
  }

  /** Transactions end while their records are on the page. @param {KafkaRecord[]} records */
  async updateOutcomes(records) {
    const undecided = records.filter((r) => r.transactional && (r.transaction ?? "open") === "open").slice(0, OUTCOMES_MAX);
    if (undecided.length === 0) return;
    /** @type {{records: Outcome[]}} */
    const found = await get("outcomes", { topic: this.topic, records: undecided.map(idOf).join() });
    undecided.forEach((record, i) => (record.transaction = found.records[i].transaction));
  }

  /** Undefined if the partition has no record at that offset. @param {string} partition @param {string} offset */
  async fetchOne(partition, offset) {
    /** @type {RecordPage} */
    const { records: [record], errors } = await get("records", { topic: this.topic, partition, offset, limit: "1" });
    if (record?.offset === Number(offset)) return record;
    if (errors.length > 0) throw new Error(errors[0].error);
    return undefined;
  }

  /** All of its bytes, also if the page has only the first. @param {KafkaRecord} record @param {Part} part */
  async bytesOf(record, part) {
    if (!record.truncated) return part.header ? bytesOf(record.headers[Number(part.header)], "value") : bytesOf(record, part.field === "key" ? "key" : "value");
    const { url, user } = session;
    const query = new URLSearchParams({
      topic: this.topic, partition: String(record.partition), offset: String(record.offset), ...part, ...loginParams(user),
    });
    const response = await fetch(`${url}/api/v1/payload?${query}`, { credentials: "omit", headers: user && { Authorization: user.authorization } });
    if (!response.ok) throw new HttpError(response.status, await response.json());
    return new Uint8Array(await response.arrayBuffer());
  }

  /** @param {KafkaRecord} record */
  async copyWhole(record) {
    const whole = record.truncated ? await this.fetchOne(String(record.partition), String(record.offset)) : record;
    if (!whole) throw new Error("the record has been deleted");
    if (whole.truncated) throw new Error("this record exceeds 2 MiB. Copy or download its key and its value separately");
    await copyText(JSON.stringify(whole));
  }

  /** Undefined unless the page shows it decoded. @param {KafkaRecord} record @param {"key" | "value"} field */
  decoded(record, field) {
    const text = record[`${field}_json`];
    return this.format === "json" && text !== undefined ? { [field]: text } : undefined;
  }

  /** Why its consumers may fail, if the topic has a schema and it has none. @param {KafkaRecord} record @param {"key" | "value"} field */
  lack(record, field) {
    const schema = record[field] !== null && !record[`${field}_schema_id`] && !record[`${field}_decode_error`] && this.schemas.data?.[field];
    return schema && `This ${field} has no schema id, so consumers that expect ${schema.subject} may stop at it.`;
  }

  /** Every small int64 starts like a record with a schema, so it gets no badge. @param {KafkaRecord} record @param {"key" | "value"} field */
  cell(record, field, withId = false) {
    const error = record[`${field}_bytes`] !== 8 && record[`${field}_decode_error`];
    const warning = error || this.lack(record, field);
    return h("td", { title: warning }, warning && [badge("warn", error ? "Not decoded" : "No schema"), " "],
      withId && record[`${field}_schema_id`] && [badge("plain", `id ${record[`${field}_schema_id`]}`), " "],
      h("code", {}, preview(this.decoded(record, field) ?? record, field, this)));
  }

  /** @param {KafkaRecord} record */
  linkTo(record) {
    return href("topics", { name: this.topic, partition: String(record.partition), record: String(record.offset) });
  }

  /** @param {KafkaRecord} record @param {string} label @param {string} text @param {() => Promise<unknown>} act */
  button(record, label, text, act) {
    const pressed = { id: idOf(record), label };
    const onclick = () => act().then(() => {
      this.pressed = pressed;
      setTimeout(() => {
        if (this.pressed === pressed) this.pressed = undefined;
        redraw();
      }, COPIED_MS);
    }, (error) => (this.pressed = { ...pressed, error })).finally(redraw);
    const done = this.pressed?.id === pressed.id && this.pressed.label === label && !this.pressed.error;
    return h("button.action", { "aria-label": label, onclick }, done && text.startsWith("Copy") ? "Copied" : text);
  }

  /** @param {KafkaRecord} record @param {Child} title @param {KeyValue} holder @param {Part} part */
  part(record, title, holder, part) {
    const field = part.field === "key" ? "key" : "value";
    const name = part.header ? `header ${Number(part.header) + 1}` : field;
    const file = `${this.topic}-${record.partition}-${record.offset}-${name.replace(" ", "")}.bin`;
    const decoded = part.header ? undefined : this.decoded(record, field);
    const error = !part.header && record[`${field}_decode_error`];
    const id = !part.header && record[`${field}_schema_id`];
    const lack = !part.header && this.lack(record, field);
    const text = async () => (!decoded ? plainText(await this.bytesOf(record, part), this.format)
      : record.truncated ? plainText(await this.bytesOf(record, { field, decode: "true" }), "text") : decoded[field]);
    return [
      h("header", {}, h("h3", {}, title), holder[field] !== null && [
        id && h("a.action", { href: href("schemas", { id: String(id) }) }, `Schema ${id}`),
        this.button(record, `Copy ${name}`, "Copy", async () => copyText(await text())),
        this.button(record, `Download ${name}`, "Download", async () => save(await this.bytesOf(record, part), file))]),
      error && notice("warn", `Not decoded: ${error}`),
      lack && notice("warn", lack),
      payload(decoded ?? holder, field, this),
    ];
  }

  /** @param {KafkaRecord} record @param {Child} link */
  details(record, link) {
    const error = this.pressed?.id === idOf(record) && this.pressed.error;
    const loadMore = async () => Object.assign(record, await this.fetchOne(String(record.partition), String(record.offset)));
    return [
      h("header.record-actions", {}, link,
        this.button(record, "Copy link", "Copy link", () => copyText(new URL(this.linkTo(record), homeNode() ? location.origin : session.url).href)),
        this.button(record, "Copy as JSON", "Copy as JSON", () => this.copyWhole(record))),
      error && notice("bad", sentence(error.message)),
      record.transaction === "aborted" && notice("info", "Its transaction was aborted, so read_committed consumers skip this record."),
      record.transaction === "open" && notice("info", "Its transaction is open, so read_committed consumers wait for its end."),
      record.truncated && notice("info", ["The page shows only the start of this record. Copy and Download get all of it. ",
        this.button(record, "Load up to 2 MiB", "Load up to 2 MiB", loadMore)]),
      this.part(record, "Key", record, { field: "key" }),
      this.part(record, "Value", record, { field: "value" }),
      record.headers.map((header, i) => this.part(record,
        ["Header ", h("code", {}, preview(header, "key", { format: "text", sought: this.sought }))], header, { field: "header", header: String(i) })),
    ];
  }

  formats() {
    return h("div.segments", { role: "group", "aria-label": "Format" }, Object.entries(FORMATS).map(([format, label]) =>
      h("button", { "aria-pressed": String(this.format === format), onclick: () => (this.format = format) }, label)));
  }

  /** @param {KafkaRecord} record @param {{outcomes: boolean, keyIds: boolean}} shown @param {() => void} onToggle */
  row(record, { outcomes, keyIds }, onToggle) {
    const open = this.expanded.has(idOf(record));
    const onclick = (/** @type {MouseEvent} */ event) => {
      if (/** @type {Element} */ (event.target).closest("a")) return;
      onToggle();
      if (!this.expanded.delete(idOf(record))) this.expanded.add(idOf(record));
    };
    return [
      h(record.transaction === "aborted" ? "tr.record.aborted" : "tr.record", { "data-key": idOf(record), onclick },
        h("td", {}, h("button.expand", { "aria-expanded": String(open) }, dateTime(record.timestamp)),
          this.delayMs > 0 && h("div.due", {}, `Due ${dateTime(record.timestamp + this.delayMs).slice(0, 19)}`)),
        h("td.numeric", {}, record.partition),
        h("td.numeric", {}, h("a.name", { href: this.linkTo(record) }, record.offset)),
        this.cell(record, "key", keyIds),
        this.cell(record, "value"),
        outcomes && h("td.outcome", {}, record.transactional && outcome(record)),
        h("td.numeric", {}, bytes(record.value_bytes))),
      open && h("tr.details", { "data-key": `${idOf(record)} details` }, h("td", { colspan: outcomes ? 7 : 6 },
        this.details(record, h("a.action", { href: this.linkTo(record) }, "Open this record")))),
    ];
  }

  /** @param {KafkaRecord[]} records @param {() => void} onToggle */
  table(records, onToggle = () => {}) {
    const outcomes = records.some((record) => record.transactional);
    // Keys that look equal are different keys if their schema ids differ.
    const keyIds = new Set(records.flatMap((record) => record.key_schema_id ?? [])).size > 1;
    /** @param {string} tag @param {string} title */
    const heading = (tag, title) => h(tag, { scope: "col" }, title);
    return h("div.scroll", {}, h("table.records", {},
      h("thead", {}, h("tr", {},
        heading("th", "Timestamp"), heading("th.numeric", "Partition"), heading("th.numeric", "Offset"), heading("th", "Key"), heading("th", "Value"),
        outcomes && heading("th.outcome", "Transaction"), heading("th.numeric", "Size"))),
      h("tbody", {}, records.map((record) => this.row(record, { outcomes, keyIds }, onToggle)))));
  }
}

/** What a record's link opens. @type {Page} */
export function recordPage(signal, params) {
  const [name, partition, offset] = ["name", "partition", "record"].map((key) => params.get(key) ?? "");
  /** @type {Resource<KafkaRecord[]>} */
  let found = {};
  const view = new RecordView(signal, name, () => found.data ?? []);
  found = once(signal, async () => {
    const record = await view.fetchOne(partition, offset);
    return record ? [record] : [];
  });
  const browse = () => h("a.action", { href: href("topics", { name, partition, offset }) }, "Browse from here");
  return () => loaded(found, ([record]) => card("Record", record && view.formats(), record
    ? h("div.details.single", {},
      facts({
        Partition: record.partition,
        Offset: record.offset,
        Timestamp: dateTime(record.timestamp),
        "Value size": `${number(record.value_bytes)} B`,
        Transaction: record.transactional ? outcome(record) : "None",
      }),
      view.details(record, browse()))
    : empty(`Partition ${partition} has no record at offset ${offset}`,
      ["It was deleted or compacted, is a transaction marker, or has not been written yet. ", browse()])));
}
