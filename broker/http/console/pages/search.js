// A search through a topic. The node reads one short slice per request and keeps nothing, so the
// search runs only while this page asks for the next slice.
import { get, HttpError } from "../lib/api.js";
import { h, redraw } from "../lib/dom.js";
import { decimalBytes, number, plural, sentence } from "../lib/format.js";
import { card, empty, loaded, notice } from "../lib/widgets.js";
import { errorNotice } from "./record.js";

const MATCHES_PER_RUN = 50;
const MATCHES_KEPT = 1000;
const ERRORS_KEPT = 1000;
const RETRY_MS = 1000;
const RETRIES_MAX = 15;

/** What to highlight in the matches. @param {Record<string, string>} query */
export const soughtBy = ({ text, match }) =>
  (match === "hex" || match === "field" ? undefined : new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), match === "ignore-case" ? "gi" : "g"));

/** @param {Undecoded} total @param {SearchSlice} slice */
export const addUndecoded = (total, { undecoded }) => ({ count: total.count + undecoded.count, error: total.error ?? undecoded.error });

/** @param {Undecoded} undecoded */
export const undecodedNotice = ({ count, error }) => count > 0 && notice("warn", `${plural(count, "record")} could not be decoded, and may match too: ${error}`);

export class Search {
  /** The latest matches, in the order in which they were found. @type {KafkaRecord[]} */
  records = [];
  matches = 0;
  offsets = 0;
  bytes = 0;
  /** From 0 to 1. */
  progress = 0;
  partitions = 0;
  /** What was left out for good. @type {ReadError[]} */
  skipped = [];
  /** What the last slice waited for. @type {ReadError[]} */
  obstacles = [];
  /** @type {Undecoded} */
  undecoded = { count: 0, error: null };
  /** @type {Error | undefined} */
  error;
  /** Why it is not running. */
  pause = "";
  /** Stands for the current run, whose responses count. @type {object | undefined} */
  run;
  finished = false;

  /** @param {AbortSignal} signal @param {Record<string, string>} query for /api/v1/search @param {number} bytesPerRun */
  constructor(signal, query, bytesPerRun) {
    this.signal = signal;
    this.query = query;
    this.bytesPerRun = bytesPerRun;
    this.resume();
  }

  /** A slice that is under way is discarded, so that resume() repeats it. @param {string} why */
  stop(why) {
    this.run = undefined;
    this.pause = why;
  }

  /** @param {SearchSlice} slice */
  take(slice) {
    this.records = [...this.records, ...slice.records].slice(-MATCHES_KEPT);
    this.matches += slice.records.length;
    this.offsets += slice.searched_offsets;
    this.bytes += slice.searched_bytes;
    this.partitions ||= slice.partitions;
    const started = 1 - slice.partitions_not_started / this.partitions;
    this.progress = slice.next === null ? 1 : started * this.offsets / Math.max(1, this.offsets + slice.remaining_offsets);
    this.skipped = [...this.skipped, ...slice.errors.filter((e) => !e.retriable)].slice(0, ERRORS_KEPT);
    this.obstacles = slice.errors.filter((e) => e.retriable);
    this.undecoded = addUndecoded(this.undecoded, slice);
    this.finished = slice.next === null;
    this.query = { ...this.query, partition: slice.next ?? "" };
  }

  async resume() {
    const run = (this.run = {});
    const bound = { matches: this.matches + MATCHES_PER_RUN, bytes: this.bytes + this.bytesPerRun };
    for (let failures = 0; this.run === run && !this.signal.aborted;) {
      const left = { limit: String(bound.matches - this.matches), ...(Number.isFinite(bound.bytes) && { bytes: String(bound.bytes - this.bytes) }) };
      /** @type {SearchSlice | Error} */
      const slice = await get("search", { ...this.query, ...left }).catch((error) => error);
      if (this.run !== run) return;
      this.error = slice instanceof Error ? slice : undefined;
      if (!(slice instanceof Error)) this.take(slice);
      failures = slice instanceof Error || (slice.searched_offsets === 0 && this.obstacles.length > 0) ? failures + 1 : 0;
      if (this.finished) this.stop(this.skipped.length > 0 ? "Finished, with records left out" : "Finished");
      else if (this.matches >= bound.matches) this.stop(`Paused after ${MATCHES_PER_RUN} matches`);
      else if (this.bytes >= bound.bytes) this.stop(`Paused after ${decimalBytes(this.bytesPerRun)}`);
      else if (failures === RETRIES_MAX || this.isRefused()) this.stop("Paused by an error");
      redraw();
      if (failures > 0) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }

  isRefused() {
    return this.error instanceof HttpError && this.error.status < 500;
  }

  status() {
    const percent = Math.floor(this.progress * 100);
    return h("section.card.search-status", { "aria-label": "Search progress" },
      h("div", {},
        h("strong", { role: "status" }, this.run ? "Searching…" : this.pause),
        h("span.muted", {}, `${percent} % · ${plural(this.offsets, "offset")} · ${decimalBytes(this.bytes)}`)),
      h("progress", { max: 100, value: percent, "aria-label": "Searched" }),
      !this.finished && h("button.button", { onclick: () => (this.run ? this.stop("Stopped") : this.resume()) }, this.run ? "Stop" : "Continue"));
  }

  /** @param {import("./record.js").RecordView} view */
  view(view) {
    if (this.partitions === 0 && this.isRefused()) return loaded({ error: this.error }, () => null);
    const direction = this.query.from === "newest" ? -1 : 1;
    const records = this.records.toSorted((a, b) => direction * (this.partitions > 1 ? a.timestamp - b.timestamp || a.offset - b.offset : a.offset - b.offset));
    const title = `${number(this.matches)} ${this.matches === 1 ? "match" : "matches"}`;
    return [
      this.status(),
      this.error && notice("warn", sentence(this.error.message)),
      errorNotice([...this.obstacles, ...this.skipped]),
      undecodedNotice(this.undecoded),
      this.matches > records.length && notice("info", `The page keeps the ${number(records.length)} matches that it found last.`),
      card(title, view.formats(), records.length > 0 ? view.table(records) : this.finished
        ? empty("No record matches", ["Nothing was found for ", h("code", {}, this.query.text)])
        : empty("No match so far")),
    ];
  }
}
