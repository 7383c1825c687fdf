// The record browser.
import { get, poll } from "../lib/api.js";
import { h, redraw, withFields, withValue } from "../lib/dom.js";
import { bytes, dateTime, plural } from "../lib/format.js";
import { payload, preview } from "../lib/payload.js";
import { badge, card, empty, loaded, notice } from "../lib/widgets.js";

const TAIL_RECORDS = 200;
const STARTS = { newest: "Newest", oldest: "Oldest", offset: "Offset", time: "Time" };
const FORMATS = { json: "JSON", text: "Text", hex: "Hex" };

/** @param {RecordPage} page @param {"begin" | "end"} edge */
const offsets = (page, edge) => page.partitions.map((p) => `${p.partition}:${p[edge]}`).join();

/** @param {KafkaRecord} record */
const idOf = (record) => `${record.partition}:${record.offset}`;

/** @param {string} label @param {Child} control */
const field = (label, control) => h("label.field", {}, h("span", {}, label), control);

class RecordBrowser {
  /** @type {Resource<RecordPage>} */
  page = {};
  /** @type {Set<string>} */
  expanded = new Set();
  loading = new AbortController();
  start = "newest";
  format = "json";
  newestFirst = true;
  live = false;

  /** @param {AbortSignal} signal @param {string} topic @param {string} partition "" for all */
  constructor(signal, topic, partition) {
    this.signal = signal;
    this.topic = topic;
    this.partition = partition;
  }

  /** @param {Record<string, string>} params */
  async fetch(params) {
    const { topic, partition } = this;
    /** @type {RecordPage} */
    const page = await get("records", { topic, ...(partition && { partition }), ...params });
    if (page.partitions.length > 1) page.records.sort((a, b) => a.timestamp - b.timestamp);
    if (this.newestFirst) page.records.reverse();
    return page;
  }

  stopLoading() {
    this.live = false;
    this.loading.abort();
    this.page = { data: this.page.data }; // a late response goes to the old object
  }

  /** The current page stays until the first result. @param {(done: AbortController) => Promise<RecordPage>} load */
  repeat(load) {
    const shown = this.page.data;
    const done = (this.loading = new AbortController());
    this.page = poll(AbortSignal.any([this.signal, done.signal]), () => load(done), () => 1000);
    this.page.data = shown;
  }

  /** Tries until it succeeds. @param {Record<string, string>} params */
  load(params) {
    this.stopLoading();
    this.repeat(async (done) => {
      const page = await this.fetch(params);
      done.abort();
      return page;
    });
  }

  startTail() {
    this.stopLoading();
    /** Where each partition continues, also while its leader is away. @type {Map<number, number>} */
    const next = new Map();
    /** @type {KafkaRecord[]} */
    let records = [];
    this.live = this.newestFirst = true;
    this.repeat(async () => {
      const page = await this.fetch({ limit: String(TAIL_RECORDS), begin: [...next].map((entry) => entry.join(":")).join() });
      for (const { partition, end } of page.partitions) next.set(partition, end);
      records = [...page.records, ...records].slice(0, TAIL_RECORDS);
      return { ...page, records };
    });
  }

  /** @param {Record<string, string>} fields */
  search({ partition, offset, time }) {
    this.partition = partition;
    this.newestFirst = this.start === "newest";
    if (offset) this.load({ offset });
    else if (time) this.load({ time: String(new Date(time).getTime()) });
    else this.load({ from: this.start });
  }

  /** @param {KafkaRecord} record */
  loadMore(record) {
    this.fetch({ partition: String(record.partition), offset: String(record.offset), limit: "1" }).then(({ records: [whole] }) => {
      const data = this.page.data;
      if (data && whole) data.records = data.records.map((each) => (idOf(each) === idOf(whole) ? whole : each));
    }, (error) => (this.page.error = error)).finally(redraw);
  }

  form() {
    return h("form.card.controls", { onsubmit: withFields((fields) => this.search(fields)) },
      field("Partition", h("input", { name: "partition", type: "number", min: 0, placeholder: "All", value: this.partition })),
      field("Start at", h("select", { onchange: withValue((value) => (this.start = value)) },
        Object.entries(STARTS).map(([value, label]) => h("option", { value }, label)))),
      this.start === "offset" && field("First offset", h("input", { name: "offset", type: "number", min: 0, required: true })),
      this.start === "time" && field("Local time", h("input", { name: "time", type: "datetime-local", step: 1, required: true })),
      h("button.button.primary", {}, "Show"),
      h("button.button.live", { type: "button", "aria-pressed": String(this.live), onclick: () => (this.live ? this.stopLoading() : this.startTail()) },
        "Live tail"));
  }

  /** @param {KafkaRecord} record */
  details(record) {
    return h("tr.details", {}, h("td", { colspan: 6 },
      record.transactional && badge("plain", "Transactional: may be open or aborted"),
      record.truncated && notice("info", ["This record is truncated. ",
        h("button.button", { onclick: () => this.loadMore(record) }, "Load up to 2 MiB")]),
      h("h3", {}, "Key"), payload(record, "key", this.format),
      h("h3", {}, "Value"), payload(record, "value", this.format),
      record.headers.map((header) => [h("h3", {}, "Header ", h("code", {}, preview(header, "key", "text"))), payload(header, "value", this.format)])));
  }

  /** @param {KafkaRecord} record */
  row(record) {
    const open = this.expanded.has(idOf(record));
    const onclick = () => {
      if (this.live) this.stopLoading(); // or the record would scroll away
      if (!this.expanded.delete(idOf(record))) this.expanded.add(idOf(record));
    };
    return [
      h("tr.record", { onclick },
        h("td", {}, h("button.expand", { "aria-expanded": String(open) }, dateTime(record.timestamp))),
        h("td.numeric", {}, record.partition),
        h("td.numeric", {}, record.offset),
        h("td", {}, h("code", {}, preview(record, "key", this.format))),
        h("td", {}, h("code", {}, preview(record, "value", this.format))),
        h("td.numeric", {}, bytes(record.value_bytes))),
      open && this.details(record),
    ];
  }

  /** @param {RecordPage} page */
  tools(page) {
    return [
      h("div.segments", { role: "group", "aria-label": "Format" }, Object.entries(FORMATS).map(([format, label]) =>
        h("button", { "aria-pressed": String(this.format === format), onclick: () => (this.format = format) }, label))),
      h("button.button", {
        disabled: this.live || page.partitions.every((p) => p.begin <= p.log_start),
        onclick: () => this.load({ from: "newest", end: offsets(page, "begin") }),
      }, "Older"),
      h("button.button", {
        disabled: this.live || page.partitions.every((p) => p.end >= p.log_end),
        onclick: () => this.load({ from: "oldest", begin: offsets(page, "end") }),
      }, "Newer"),
    ];
  }

  /** @param {RecordPage} page */
  results(page) {
    const { records, errors, partitions_omitted: omitted } = page;
    const headings = [["th", "Timestamp"], ["th.numeric", "Partition"], ["th.numeric", "Offset"], ["th", "Key"], ["th", "Value"], ["th.numeric", "Size"]];
    return [
      errors.length > 0 && notice("warn", [
        errors.slice(0, 3).map(({ partition, error }) => h("p", {}, `Partition ${partition}: ${error}`)),
        errors.length > 3 && h("p", {}, `And ${plural(errors.length - 3, "more error")}.`)]),
      omitted > 0 && notice("info", `This list leaves out ${plural(omitted, "partition")}. Enter a partition's number to read it.`),
      card(plural(records.length, "record"), this.tools(page), records.length === 0
        ? empty(this.live ? "Waiting for records" : "No records here", ["Write some with ", h("code", {}, `kvorum produce ${this.topic}`)])
        : h("div.scroll", {}, h("table.records", {},
          h("thead", {}, h("tr", {}, headings.map(([tag, title]) => h(tag, { scope: "col" }, title)))),
          h("tbody", {}, records.map((record) => this.row(record)))))),
    ];
  }
}

/** @type {Page} */
export function recordsTab(signal, params) {
  const browser = new RecordBrowser(signal, params.get("name") ?? "", params.get("partition") ?? "");
  browser.load({});
  return () => [browser.form(), loaded(browser.page, (page) => browser.results(page))];
}
