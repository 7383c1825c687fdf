// Follows a topic. With a filter it searches every new record, so it may fall behind but skips none.
import { get } from "../lib/api.js";
import { addUndecoded } from "./search.js";

const RECORDS_KEPT = 200;
const PARTITIONS_PER_SEARCH = 256;
const BEYOND_ALL_OFFSETS = "9223372036854775806";

export class Tail {
  /** Where each partition continues, also while its leader is away. The one that waits longest is first. @type {Map<number, number>} */
  next = new Map();
  /** Newest first. @type {KafkaRecord[]} */
  records = [];
  /** What was left out for good. @type {ReadError[]} */
  skipped = [];
  /** @type {Undecoded} */
  undecoded = { count: 0, error: null };
  /** Offsets that have not been searched yet. */
  behind = 0;
  pauseMs = 1000;
  started = false;
  /** Records that have made room for newer ones. */
  dropped = 0;
  /** The last step, which may still run after a pause. @type {Promise<unknown>} */
  running = Promise.resolve();
  /** Of the topic that the offsets belong to. @type {string | null | undefined} */
  topicId;

  /** @param {Record<string, string>} source the topic and its partitions @param {Record<string, string> | undefined} filter */
  constructor(source, filter) {
    this.source = { ...source, limit: String(RECORDS_KEPT) };
    this.filter = filter;
  }

  /** @param {Tail} other */
  follows(other) {
    return JSON.stringify([this.source, this.filter]) === JSON.stringify([other.source, other.filter]);
  }

  /** Starts over if the topic has been deleted and created again.
   * @param {() => Record<string, string>} position @returns {Promise<RecordPage>} */
  async fetch(position) {
    /** @type {RecordPage} */
    const page = await get("records", { ...this.source, ...position() });
    const replaced = this.topicId && page.topic_id && page.topic_id !== this.topicId;
    this.topicId = page.topic_id;
    if (!replaced) return page;
    Object.assign(this, new Tail(this.source, this.filter), { running: this.running });
    return this.fetch(position);
  }

  async newest() {
    const page = await this.fetch(() => ({ begin: [...this.next].map((entry) => entry.join(":")).join() }));
    const failed = new Set(page.errors.filter((e) => e.retriable).map((e) => e.partition));
    for (const { partition, end } of page.partitions) if (!failed.has(partition)) this.next.set(partition, end);
    return { ...page, records: page.records.filter((record) => !failed.has(record.partition)) };
  }

  /** The partitions' ends. The search starts with the records that an unfiltered tail would show. */
  async locate() {
    // An empty range only checks the filter, which an idle topic would never do.
    if (!this.started) await get("search", { ...this.source, ...this.filter, partition: "0:0:0" });
    const page = await this.fetch(() => ({ ...(this.started && { offset: BEYOND_ALL_OFFSETS }) }));
    for (const p of page.partitions) this.next.set(p.partition, this.next.get(p.partition) ?? (this.started ? p.log_start : p.begin));
    this.started = true;
    return page;
  }

  async matches() {
    const page = await this.locate();
    const ends = new Map(page.partitions.map((p) => [p.partition, p.log_end]));
    const unread = () => [...this.next].map(([partition, begin]) => [partition, begin, ends.get(partition) ?? 0]).filter(([, begin, end]) => begin < end);
    const ranges = unread().slice(0, PARTITIONS_PER_SEARCH);
    if (ranges.length === 0) return { ...page, records: [] };
    /** @type {SearchSlice} */
    const slice = await get("search", { ...this.source, ...this.filter, from: "oldest", partition: ranges.map((range) => range.join(":")).join() });
    const left = slice.next?.split(",").map((range) => range.split(":").map(Number)) ?? [];
    for (const [partition] of ranges) this.next.delete(partition);
    for (const [partition, begin] of left) this.next.set(partition, begin);
    for (const [partition, , end] of ranges) if (!this.next.has(partition)) this.next.set(partition, end);
    this.behind = unread().reduce((total, [, begin, end]) => total + end - begin, 0);
    if (this.behind > 0 && slice.searched_offsets > 0) this.pauseMs = 0;
    this.undecoded = addUndecoded(this.undecoded, slice);
    return { ...page, records: slice.records, errors: [...page.errors.filter((e) => e.retriable), ...slice.errors] };
  }

  /** Steps never overlap, because each continues where the last one has ended. */
  step() {
    const step = this.running.then(() => this.read());
    this.running = step.catch(() => undefined);
    return step;
  }

  /** @returns {Promise<RecordPage>} */
  async read() {
    this.pauseMs = 1000;
    const page = await (this.filter ? this.matches() : this.newest());
    if (page.partitions.length > 1) page.records.sort((a, b) => a.timestamp - b.timestamp);
    this.dropped += Math.max(0, page.records.length + this.records.length - RECORDS_KEPT);
    this.records = [...page.records.reverse(), ...this.records].slice(0, RECORDS_KEPT);
    this.skipped = [...page.errors.filter((e) => !e.retriable), ...this.skipped].slice(0, RECORDS_KEPT);
    return { ...page, records: this.records, errors: [...page.errors.filter((e) => e.retriable), ...this.skipped] };
  }
}
