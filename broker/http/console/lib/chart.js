// A line chart of the last minutes. The legend shows the newest values, or those under the pointer.
import { h } from "./dom.js";
import { duration, time } from "./format.js";
import { card } from "./widgets.js";

/** @typedef {{at: number, values: Record<string, number>}} Sample NaN means no value */

export const WINDOW_MS = 300000;
const MIN_WINDOW_MS = 30000;
const GAP_MS = 15000; // lines break where samples are missing for longer

/** A round number that is at least the value. @param {number} value @param {number} base of its units */
function ceiling(value, base) {
  const scale = base ** Math.floor(Math.log(value) / Math.log(base));
  const unit = scale * 10 ** Math.floor(Math.log10(value / scale));
  return unit * ([1, 2, 3, 4, 6, 8].find((step) => step * unit >= value) ?? 10);
}

/** @param {Sample[]} samples @param {string} key */
function unbrokenRuns(samples, key) {
  /** @type {Sample[][]} */
  const runs = [];
  let last = -Infinity;
  for (const sample of samples.filter((each) => !Number.isNaN(each.values[key]))) {
    if (sample.at - last > GAP_MS) runs.push([]);
    runs[runs.length - 1].push(sample);
    last = sample.at;
  }
  return runs;
}

/** @param {string} title @param {Record<string, string>} series labels by key @param {(value: number) => string} format */
export function chart(title, series, format, base = 1000) {
  const keys = Object.keys(series);
  /** From 0 to 1. @type {number | undefined} */
  let pointer;
  const handlers = {
    onpointerleave: () => (pointer = undefined),
    onpointermove: (/** @type {PointerEvent} */ event) => {
      const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
      pointer = (event.clientX - box.left) / box.width;
    },
  };

  return (/** @type {Sample[]} */ samples, /** @type {{from: number, to: number}[]} */ outages = []) => {
    const end = samples.at(-1)?.at ?? Date.now();
    const span = Math.max(MIN_WINDOW_MS, end - (samples[0]?.at ?? end));
    const top = ceiling(Math.max(2, ...samples.flatMap((s) => keys.map((key) => s.values[key] * 1.1 || 0))), base);
    /** @param {number} at */
    const x = (at) => Math.max(0, Math.min(100, 100 - (end - at) / span * 100));
    const shown = samples.find((s) => x(s.at) >= (pointer ?? 1) * 100);
    const lines = keys.map((key, i) => unbrokenRuns(samples, key).map((run) => {
      const points = run.map((s) => `${x(s.at).toFixed(2)},${(100 - s.values[key] / top * 100).toFixed(1)}`);
      const d = `M${points.join("L")}`;
      return [
        i === 0 && h("path.area.series0", { d: `${d}V100H${x(run[0].at)}z` }),
        h(`path.line.series${i}`, { d }),
        h(`path.dot.series${i}`, { d: `M${points.at(-1)}h.01` }),
      ];
    }));
    return card(title, pointer !== undefined && shown && h("span.muted", {}, time(shown.at).slice(0, 8)),
      h("div.legend", {}, keys.map((key, i) => h(`span.series${i}`, {}, series[key],
        h("strong", {}, shown && !Number.isNaN(shown.values[key]) ? format(shown.values[key]) : "–")))),
      h("div.chart", {},
        h("div.y-axis", {}, [format(top), format(top / 2), "0"].map((text) => h("span", {}, text))),
        h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title} over time`, ...handlers },
          h("path.grid", { d: "M0 0H100M0 50H100M0 100H100" }),
          outages.map(({ from, to }) => h("rect.outage", { x: x(from), width: x(to) - x(from), height: 100 })),
          lines,
          pointer !== undefined && shown && h("path.cursor", { d: `M${x(shown.at)} 0V100` })),
        h("div.x-axis", {}, h("span", {}, `${duration(span)} ago`), h("span", {}, "now"))));
  };
}
