// The cluster's state, and the rates that the page derives from its counters.
import { get, poll } from "./api.js";
import { WINDOW_MS } from "./chart.js";
import { sum } from "./format.js";

const RATE_MS = 2000; // rates are averages over about this long

export const cluster = {
  /** @type {Resource<Overview>} */
  overview: {},
  /** @type {import("./chart.js").Sample[]} */
  samples: [],
};

/** Null in place of a count from metadata that may be of any age. @param {number} count */
export const ifCurrent = (count) => (cluster.overview.data?.metadata_outdated ? null : count);

/** In ms, interpolated within its bucket. NaN without observations.
 * @param {number[]} counts @param {number[]} boundsUs @param {number} q */
function quantile(counts, boundsUs, q) {
  let rank = q * sum(counts);
  for (const [i, count] of counts.entries()) {
    const low = boundsUs[i - 1] ?? 0;
    if (count > 0 && rank <= count) return (low + ((boundsUs[i] ?? low) - low) * rank / count) / 1000;
    rank -= count;
  }
  return NaN;
}

/** @param {Overview} before @param {Overview} after */
function ratesBetween(before, after) {
  // Counters restart with their process, so a node counts only if it ran throughout.
  const pairs = after.node_list.flatMap((now) => {
    const then = before.node_list.find((node) => node.node_id === now.node_id);
    return now.responded && then?.responded && now.uptime_ms > then.uptime_ms ? [{ now, then }] : [];
  });
  /** @param {string} name */
  const rate = (name) => sum(pairs.map(({ now, then }) =>
    Math.max(0, now.counters[name] - then.counters[name]) * 1000 / (now.uptime_ms - then.uptime_ms)));
  /** @param {"produce" | "sync"} name @param {number} q */
  const latency = (name, q) => {
    const counts = [...after.bucket_bounds_us, Infinity].map((_, i) =>
      sum(pairs.map(({ now, then }) => now.histograms[name][i] - then.histograms[name][i] || 0)));
    return quantile(counts, after.bucket_bounds_us, q);
  };
  return {
    bytesIn: rate("produce_bytes"), bytesOut: rate("fetch_bytes"),
    records: rate("produce_records"), requests: rate("requests"),
    p50: latency("produce", 0.5), p99: latency("produce", 0.99), sync: latency("sync", 0.99),
  };
}

/** @param {AbortSignal} signal */
export function watchCluster(signal) {
  /** @type {{at: number, overview: Overview}[]} */
  const recent = [];
  cluster.samples = [];
  cluster.overview = poll(signal, async () => {
    /** @type {Overview} */
    const overview = await get("overview");
    const at = Date.now();
    while (recent.length > 1 && at - recent[1].at >= RATE_MS) recent.shift();
    if (recent.length > 0) cluster.samples.push({ at, values: ratesBetween(recent[0].overview, overview) });
    cluster.samples = cluster.samples.filter((sample) => at - sample.at <= WINDOW_MS);
    recent.push({ at, overview });
    return overview;
  }, () => 500);
}
