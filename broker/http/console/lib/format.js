// Numbers and times as text.

const WHOLE = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const SHORT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {number} value */
const rounded = (value) => Number(value.toPrecision(3));

/** @param {number | null | undefined} value */
export const number = (value) => (typeof value === "number" ? WHOLE.format(value) : "–");

/** @param {number} value */
export const short = (value) => SHORT.format(value);

/** @param {number} count @param {string} noun */
export const plural = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/** @param {number} value @param {number} base @param {string[]} units */
function inUnits(value, base, units) {
  let power = 0;
  while (power < units.length - 1 && rounded(value / base ** power) >= 1000) power++;
  return `${rounded(value / base ** power)} ${units[power]}`;
}

/** In powers of 1,024, as the admin command counts. @param {number | undefined} value */
export const bytes = (value) => (value === undefined ? "–" : inUnits(value, 1024, ["B", "KiB", "MiB", "GiB", "TiB"]));

/** For the limits of a search, which are given in MB. @param {number} value */
export const decimalBytes = (value) => inUnits(value, 1000, ["B", "kB", "MB", "GB", "TB"]);

/** @param {number | undefined} value */
export const byteRate = (value) => (value === undefined ? "–" : `${bytes(value)}/s`);

/** @param {number} ms */
export const millis = (ms) => `${ms < 100 ? rounded(ms) : number(ms)} ms`;

/** @param {number} ms */
export function duration(ms) {
  const seconds = Math.floor(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`;
}

/** Local time, "2026-01-31 12:00:00.123". @param {number} ms */
export function dateTime(ms) {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60000);
  return ms < 0 || Number.isNaN(local.getTime()) ? String(ms) : local.toISOString().replace("T", " ").slice(0, -1);
}

/** @param {number} ms */
export const time = (ms) => dateTime(ms).slice(-12);

/** @param {string} text */
export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** A node's message may begin with a name or a key, whose case must stay. @param {string} text */
export const sentence = (text) => text.replace(/^(an?|authentication|backup|broker|cannot|give|group|in|its?|log|mirror|no|node|offset|only|partition|sign|some|the|this|topic|user|with) /, capital);

/** @param {number[]} values */
export const sum = (values) => values.reduce((a, b) => a + b, 0);
