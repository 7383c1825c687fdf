// The record browser, and the form that also starts a search.
import { get, poll } from "../lib/api.js";
import { h, withFields, withValue } from "../lib/dom.js";
import { dateTime, number, plural } from "../lib/format.js";
import { card, empty, href, loaded, notice } from "../lib/widgets.js";
import { errorNotice, recordPage, RecordView } from "./record.js";
import { Search, soughtBy, undecodedNotice } from "./search.js";
import { Tail } from "./tail.js";

/** The choices of each list, with the default first. @type {Record<string, [string, string][]>} */
const CHOICES = {
  in: [["any", "Anywhere"], ["key", "Key"], ["value", "Value"], ["header", "Header"]],
  match: [["ignore-case", "Contains"], ["contains", "Contains, same case"], ["equals", "Equals"], ["hex", "Hex bytes"], ["field", "JSON field"]],
  bound: [["1000", "1 GB"], ["10", "10 MB"], ["100", "100 MB"], ["10000", "10 GB"], ["none", "No limit"]],
  start: [["newest", "Newest"], ["oldest", "Oldest"], ["offset", "Offset"], ["time", "Time"]],
};
/** @type {Record<string, string>} */
const HINTS = { any: "Text or an integer  /", key: "Text or an integer", value: "Text or an integer", header: "Name, value or name=value" };

/** @param {RecordPage} page @param {"begin" | "end"} edge */
const offsets = (page, edge) => page.partitions.map((p) => `${p.partition}:${p[edge]}`).join();

/** @param {string} label @param {Child} control */
const field = (label, control, selector = "label.field") => h(selector, {}, h("span", {}, label), control);

/** The form's fields, from the page's address. There, time is in ms. @param {URLSearchParams} params */
function formOf(params) {
  const form = Object.fromEntries(["text", "partition", "offset", "time"].map((name) => [name, params.get(name) ?? ""]));
  for (const [name, choices] of Object.entries(CHOICES)) [form[name]] = choices.find(([value]) => value === params.get(name)) ?? choices[0];
  if (form.offset || form.time) form.start = form.offset ? "offset" : "time";
  return form;
}

/** Where Older or Newer has led, from the page's address. @param {URLSearchParams} params @returns {Record<string, string> | undefined} */
function positionOf(params) {
  const [begin, end] = [params.get("begin"), params.get("end")];
  return end ? { from: "newest", end } : begin ? { from: "oldest", begin } : undefined;
}

class RecordBrowser {
  /** @type {Resource<RecordPage>} */
  page = {};
  /** It takes the place of the page. @type {Search | undefined} */
  search;
  /** It fills the page, and stays while that is paused. @type {Tail | undefined} */
  tail;
  loading = new AbortController();
  partition = "";
  newestFirst = true;
  live = false;

  /** @param {AbortSignal} signal @param {URLSearchParams} params */
  constructor(signal, params) {
    this.signal = signal;
    this.topic = params.get("name") ?? "";
    this.form = formOf(params);
    this.records = new RecordView(signal, this.topic, () => this.search?.records ?? this.page.data?.records ?? []);
    /** What the records were chosen by, which the form may no longer say. */
    this.shown = { ...this.form };
    if (params.has("live")) this.startTail();
    else this.show(this.form, positionOf(params));
    addEventListener("produced", () => this.live || this.show(this.shown), { signal });
  }

  /** The address keeps the form, so that a search can be shared, and Back returns to it. @param {Record<string, string>} form */
  remember(form) {
    const chosen = Object.entries(form).filter(([name, value]) => value !== (CHOICES[name]?.[0][0] ?? ""));
    this.shown = form;
    history.replaceState(null, "", href("topics", { name: this.topic, ...Object.fromEntries(chosen), ...(this.live && { live: "1" }) }));
  }

  /** Each page gets its own address, for Back and for links. @param {"begin" | "end"} edge @param {string} at */
  turn(edge, at) {
    const params = new URLSearchParams(location.hash.split("?")[1]);
    for (const name of ["begin", "end"]) params.delete(name);
    params.set(edge, at);
    history.pushState(null, "", href("topics", Object.fromEntries(params)));
    this.load(positionOf(params) ?? {});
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
    this.search?.stop("");
    this.page = { data: this.page.data }; // a late response goes to the old object
  }

  pauseTail() {
    this.stopLoading();
    this.remember(this.shown);
  }

  reset() {
    this.stopLoading();
    this.search = this.tail = this.records.sought = undefined;
  }

  /** The current page stays until the first result. @param {(done: AbortController) => Promise<RecordPage>} load */
  repeat(load) {
    const shown = this.page.data;
    const done = (this.loading = new AbortController());
    this.page = poll(AbortSignal.any([this.signal, done.signal]), () => load(done), () => this.tail?.pauseMs ?? 1000);
    this.page.data = shown;
  }

  /** Tries until it succeeds. @param {Record<string, string>} params */
  load(params) {
    this.reset();
    this.repeat(async (done) => {
      const page = await this.fetch(params);
      done.abort();
      return page;
    });
  }

  startTail() {
    const { text, in: where, match } = this.form;
    const filter = text ? { text, in: where, match } : undefined;
    const paused = this.tail;
    this.reset();
    this.partition = this.form.partition.trim();
    const wanted = new Tail({ topic: this.topic, ...(this.partition && { partition: this.partition }) }, filter);
    const tail = (this.tail = paused?.follows(wanted) ? paused : wanted);
    this.live = this.newestFirst = true;
    this.remember({ ...this.form, start: "newest", offset: "", time: "" });
    this.records.sought = filter && soughtBy(filter);
    if (filter && tail !== paused) this.page = {};
    this.repeat(() => tail.step());
  }

  /** @param {Record<string, string>} form @param {Record<string, string>} [position] instead of the form's start */
  show({ text, in: where, match, bound, start, partition, offset, time }, position) {
    this.partition = partition.trim();
    this.newestFirst = start === "newest";
    const from = { from: this.newestFirst ? "newest" : "oldest", ...(offset && { offset }), ...(time && { time }) };
    if (!text) {
      this.load(position ?? from);
      return;
    }
    const query = { topic: this.topic, ...(this.partition && { partition: this.partition }), ...from, text, in: where, match };
    this.reset();
    this.search = new Search(this.signal, query, bound === "none" ? Infinity : Number(bound) * 1e6);
    this.records.sought = soughtBy(query);
  }

  /** @param {Record<string, string>} fields */
  submit(fields) {
    if (this.live && fields.text && fields.start === "newest") {
      this.startTail();
      return;
    }
    const form = { ...fields, ...(fields.time && { time: String(new Date(fields.time).getTime()) }) };
    this.show(form);
    this.remember(form);
  }

  controls() {
    const { form } = this;
    /** @param {string} name */
    const select = (name) => h("select", { name, onchange: withValue((value) => (form[name] = value)) },
      CHOICES[name].map(([value, label]) => h("option", { value, selected: value === form[name] }, label)));
    const placeholder = { hex: "00 2a ff", field: "customer.city = Berlin and total > 100" }[form.match] ?? HINTS[form.in];
    return h("form.card.controls", { role: "search", onsubmit: withFields((fields) => this.submit(fields)) },
      field("Search for", h("input", { name: "text", type: "search", placeholder, value: form.text, oninput: withValue((text) => (form.text = text)) }), "label.field.wide"),
      field("Look in", select("in")),
      field("Match", select("match")),
      field("Pause after", select("bound")),
      h("div.break"),
      field("Partitions", h("input.list", { name: "partition", placeholder: "All, or 0,2,5-7", value: form.partition, oninput: withValue((list) => (form.partition = list)) })),
      field("Start at", select("start")),
      form.start === "offset" && field("First offset", h("input", { name: "offset", type: "number", min: 0, required: true, value: form.offset })),
      form.start === "time" && field("Local time", h("input", {
        name: "time", type: "datetime-local", step: 1, required: true, value: form.time && dateTime(Number(form.time)).slice(0, 19).replace(" ", "T"),
      })),
      h("button.button.primary", { type: "submit" }, form.text ? "Search" : "Show"),
      h("button.button.live", { "aria-pressed": String(this.live), onclick: () => (this.live ? this.pauseTail() : this.startTail()) }, "Live tail"));
  }

  /** @param {RecordPage} page */
  tools(page) {
    if (this.tail?.filter) return this.records.formats();
    return [
      this.records.formats(),
      h("button.button", {
        disabled: this.live || page.partitions.every((p) => p.begin <= p.log_start),
        onclick: () => this.turn("end", offsets(page, "begin")),
      }, "Older"),
      h("button.button", {
        disabled: this.live || page.partitions.every((p) => p.end >= p.log_end),
        onclick: () => this.turn("begin", offsets(page, "end")),
      }, "Newer"),
    ];
  }

  /** @param {RecordPage} page */
  results(page) {
    const { records, errors, partitions_omitted: omitted } = page;
    const unknown = records.length === 0 && errors.length > 0;
    const { tail } = this;
    return [
      errorNotice(errors),
      tail && undecodedNotice(tail.undecoded),
      tail && tail.behind > 0 && notice("info", `The filter is ${plural(tail.behind, "offset")} behind.`),
      tail?.filter && tail.dropped > 0 && notice("info", `The page keeps the newest matches, and has dropped ${number(tail.dropped)}. A search finds them.`),
      omitted > 0 && notice("info", `This list leaves out ${plural(omitted, "partition")}. Enter their numbers to read them. A search reads all.`),
      card(unknown ? "Records" : plural(records.length, "record"), this.tools(page), records.length > 0
        ? this.records.table(records, () => this.live && this.pauseTail()) // or the record would scroll away
        : unknown ? empty("No record could be read")
          : tail?.filter ? empty("No match so far")
            : !this.live && page.partitions.some((p) => p.log_start < p.begin) ? empty("No records from here on", "The topic ends earlier. Choose Older to see its last records.")
              : empty(this.live ? "Waiting for records" : "No records here", ["Write some with ", h("code", {}, `kvorum produce ${this.topic}`)])),
    ];
  }
}

/** @param {AbortSignal} signal @param {URLSearchParams} params @param {() => number} delayMs @returns {View} */
export function recordsTab(signal, params, delayMs) {
  if (params.has("record")) return recordPage(signal, params);
  const browser = new RecordBrowser(signal, params);
  return () => {
    browser.records.delayMs = delayMs();
    return [browser.controls(), browser.search?.view(browser.records) ?? loaded(browser.page, (page) => browser.results(page))];
  };
}
