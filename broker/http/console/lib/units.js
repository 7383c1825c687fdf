// Config values with units, such as "7 days" or "1 GiB". A key's name tells its unit. The admin command reads them back.

const LONG_MAX = "9223372036854775807";
const INT_MAX = "2147483647";

/** @typedef {{name: string, size: number, plural?: boolean}} Unit */
/** @type {Unit[]} */
const TIMES = [
  { name: "day", size: 86400000, plural: true },
  { name: "hour", size: 3600000, plural: true },
  { name: "minute", size: 60000, plural: true },
  { name: "second", size: 1000, plural: true },
  { name: "ms", size: 1 },
];
/** @type {Unit[]} */
const SIZES = [
  { name: "TiB", size: 2 ** 40 },
  { name: "GiB", size: 2 ** 30 },
  { name: "MiB", size: 2 ** 20 },
  { name: "KiB", size: 2 ** 10 },
  { name: "byte", size: 1, plural: true },
];

/** The first match counts. `base` is what the number 1 stands for.
 * @type {{key: RegExp, units: Unit[], base: number, per?: string}[]} */
const MEASURES = [
  { key: /bytes\.per\.second$|throttled\.rate$|_byte_rate$/, units: SIZES, base: 1, per: "/s" },
  { key: /\.bytes$|\.bytes\.between\.|\.(buffer|receive)\.size$/, units: SIZES, base: 1 },
  { key: /\.ms$/, units: TIMES, base: 1 },
  { key: /\.seconds$/, units: TIMES, base: 1000 },
  { key: /\.minutes$/, units: TIMES, base: 60000 },
  { key: /\.hours$/, units: TIMES, base: 3600000 },
];

const DECIMALS = new Intl.NumberFormat("en", { maximumFractionDigits: 2, useGrouping: false });

/** @param {string} key */
const measureOf = (key) => MEASURES.find((measure) => measure.key.test(key));

/** @param {string} key */
const isRetention = (key) => /^(log\.)?(local\.)?retention\.\w+$/.test(key);

/** @param {string} key @param {string} value */
function specialText(key, value) {
  const unit = key.split(".").at(-1);
  if (value === LONG_MAX || (value === INT_MAX && !measureOf(key)) || (value === "-1" && isRetention(key))) return "unlimited";
  if (value === "-2" && isRetention(key)) return `same as retention.${unit}`;
  return value === "-1" && key.includes("remote.copy.lag.") ? `same as local.retention.${unit}` : undefined;
}

/** The value for people, or the value itself if it has no unit. @param {string} key @param {string} value */
export function withUnit(key, value) {
  const measure = measureOf(key);
  const special = specialText(key, value);
  if (special) return special;
  if (key.endsWith(".ratio") && /^[\d.]+$/.test(value)) return `${DECIMALS.format(100 * Number(value))} %`;
  if (!measure || !/^\d+$/.test(value) || value === "0") return value;
  const amount = Number(value) * measure.base;
  const unit = measure.units.find(({ size }) => amount >= size) ?? measure.units[0];
  const count = Math.round(100 * amount / unit.size) / 100;
  const about = Math.abs(count * unit.size - amount) < 0.001 ? "" : "≈ ";
  return `${about}${DECIMALS.format(count)} ${unit.name}${unit.plural && count !== 1 ? "s" : ""}${measure.per ?? ""}`;
}

/** The value with its unit, if that is exact. @param {string} key @param {string} value */
export function editable(key, value) {
  const text = withUnit(key, value);
  const isExact = measureOf(key) && !text.startsWith("≈") && (text !== "unlimited" || value === (isRetention(key) ? "-1" : LONG_MAX));
  return isExact ? text : value;
}

/** White space around a value with a unit means nothing. @param {string} key @param {string} typed */
export const entry = (key, typed) => `${key}=${measureOf(key) ? typed.trim() : typed}`;

/** Examples of what the admin command reads, or "". @param {string} key */
export function unitExamples(key) {
  const measure = measureOf(key);
  return measure ? `${measure.units !== SIZES ? "30 s, 12 h or 7 days" : "512 MiB or 1 GB"}${isRetention(key) ? ", or unlimited" : ""}` : "";
}
