// The difference between two texts, by lines.

const CELLS_MAX = 4e6; // beyond it, all between the common start and end counts as changed

/** @typedef {{same: boolean, left: string[], right: string[]}} Block */

/** In JSON, a new last member adds a comma to the line before it. @param {string} line */
const keyOf = (line) => line.replace(/,$/, "");

/** Returns the length of the longest common subsequence from a[i] and b[k] on. @param {string[]} a @param {string[]} b */
function commonLengths(a, b) {
  const width = b.length + 1;
  const lengths = new Uint16Array(a.length * width <= CELLS_MAX ? a.length * width : 0);
  /** @param {number} i @param {number} k */
  const at = (i, k) => lengths[i * width + k] ?? 0;
  for (let i = lengths.length / width - 1; i >= 0; i--) {
    for (let k = b.length - 1; k >= 0; k--) lengths[i * width + k] = a[i] === b[k] ? at(i + 1, k + 1) + 1 : Math.max(at(i + 1, k), at(i, k + 1));
  }
  return at;
}

/** Equal and changed blocks take turns. @param {string} before @param {string} after */
export function diff(before, after) {
  const [left, right] = [before, after].map((text) => text.trimEnd().split(/\r?\n/));
  const [a, b] = [left.map(keyOf), right.map(keyOf)];
  let [start, endA, endB] = [0, a.length, b.length];
  while (start < endA && a[start] === b[start]) start++;
  while (start < Math.min(endA, endB) && a[endA - 1] === b[endB - 1]) [endA, endB] = [endA - 1, endB - 1];
  const common = commonLengths(a.slice(start, endA), b.slice(start, endB));
  /** @type {Block[]} */
  const blocks = [];
  for (let i = 0, k = 0; i < a.length || k < b.length;) {
    const same = (i < endA) === (k < endB) && a[i] === b[k];
    const removed = !same && i < endA && (k === endB || common(i - start + 1, k - start) >= common(i - start, k - start + 1));
    if (blocks.at(-1)?.same !== same) blocks.push({ same, left: [], right: [] });
    if (same || removed) blocks.at(-1)?.left.push(left[i++]);
    if (!removed) blocks.at(-1)?.right.push(right[k++]);
  }
  return blocks;
}
