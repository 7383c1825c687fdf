// A record's key or value as text, JSON or hex.
import { h } from "./dom.js";

const JSON_TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g;
const INDENT_MAX = 32;
const COLOURED_TOKENS_MAX = 4000;

/** @param {KeyValue} holder @param {"key" | "value"} field */
function bytesOf(holder, field, limit = Infinity) {
  const base64 = holder[`${field}_base64`];
  return base64 === undefined
    ? new TextEncoder().encode(holder[field]?.slice(0, limit))
    : Uint8Array.from(atob(base64.slice(0, limit * 4)), (c) => c.charCodeAt(0));
}

/** @param {Uint8Array} data */
const hex = (data) => Array.from(data, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

/** @param {Uint8Array} data */
function hexDump(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += 16) {
    const row = data.subarray(at, at + 16);
    const ascii = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${hex(row).padEnd(47)}  ${ascii}`);
  }
  return lines.join("\n");
}

/** Indents the original tokens, because parsing would round 64-bit numbers. Undefined if it is not JSON.
 * @param {string} text */
function prettyJson(text) {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  const tokens = [...text.match(JSON_TOKEN) ?? []];
  const coloured = tokens.length <= COLOURED_TOKENS_MAX;
  let depth = 0;
  /** @param {number} change */
  const newline = (change) => `\n${"  ".repeat(Math.min(INDENT_MAX, depth += change))}`;
  const parts = tokens.map((token, i) => {
    if (token === "{" || token === "[") return token + newline(1);
    if (token === "}" || token === "]") return newline(-1) + token;
    if (token === ",") return token + newline(0);
    if (token === ":") return ": ";
    const tone = tokens[i + 1] === ":" ? "info" : token.startsWith('"') ? "good" : "warn";
    return coloured ? h(`span.token.${tone}`, {}, token) : token;
  });
  return coloured ? parts : parts.join("");
}

/** Bytes such as a small integer are valid UTF-8, but not text. @param {string | undefined} text */
const isBinary = (text) => text === undefined || /[^\t\n\r\P{Cc}]/u.test(text.slice(0, 1000));

/** One line. @param {KeyValue} holder @param {"key" | "value"} field @param {string} format */
export function preview(holder, field, format) {
  const text = holder[field];
  if (text === null) return h("em.muted", {}, "null");
  const data = bytesOf(holder, field, 200);
  return format === "hex" || (format !== "text" && isBinary(text)) ? hex(data.subarray(0, 64)) : new TextDecoder().decode(data);
}

/** @param {KeyValue} holder @param {"key" | "value"} field @param {string} format */
export function payload(holder, field, format) {
  const text = holder[field];
  if (text === null) return h("pre", {}, h("em.muted", {}, "null"));
  if (format === "hex" || (format !== "text" && isBinary(text))) return h("pre.hex", {}, hexDump(bytesOf(holder, field)));
  const decoded = text ?? new TextDecoder().decode(bytesOf(holder, field));
  return h("pre", {}, (format === "json" && prettyJson(decoded)) || decoded);
}
