// Small parts that the pages share.
import { HttpError, session } from "./api.js";
import { h } from "./dom.js";
import { capital, sentence, time } from "./format.js";

const RING = "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18z";
/** @type {Record<string, string>} */
const ICONS = {
  good: `${RING}M8 12.5l2.8 2.8L16 9.5`,
  warn: "M12 4 2.5 20h19zM12 10v4.5M12 17.2v.1",
  bad: `${RING}M9 9l6 6M15 9l-6 6`,
  info: `${RING}M12 11v5M12 8v.1`,
  overview: "M3 12h4l3-7 4 14 3-7h4",
  topics: "M4 5h16v5H4zM4 14h16v5H4zM9 5v5M14 14v5",
  groups: "M9 5a3 3 0 1 0 0 6 3 3 0 0 0 0-6zM3 20c0-7 12-7 12 0M16 5a3 3 0 0 1 0 6M18 15c2 1 3 2 3 5",
  transactions: "M4 8h16l-4-4M20 16H4l4 4",
  quorum: "M9 3h6v6H9zM3 15h6v6H3zM15 15h6v6h-6zM10 9l-4 6M14 9l4 6M9 18h6",
  mirrors: "M3 6h6v12H3zM15 6h6v12h-6zM12 3v2M12 8v3M12 14v2M12 19v2",
  backups: "M3 5h18v4H3zM5 9v10h14V9M10 13h4",
  brokers: "M4 4h16v7H4zM4 13h16v7H4zM7.5 7.5v.1M7.5 16.5v.1M12 7.5h5M12 16.5h5",
  security: "M12 3 5 6v6c0 4 3 7 7 9 4-2 7-5 7-9V6zM9 12l2 2 4-4",
  schemas: "M9 4C4 4 9 12 4 12c5 0 0 8 5 8M15 4c5 0 0 8 5 8-5 0 0 8-5 8",
  clients: "M9 3v5M15 3v5M6 8h12v4a6 6 0 0 1-12 0zM12 18v3",
  add: "M12 5v14M5 12h14",
  remove: "M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13M10 11v5M14 11v5",
  reset: "M4 5v5h5M4.5 10a8 8 0 1 1 .5 6",
  theme: `${RING}M12 3v18M12 8h8M12 12h9M12 16h8`,
  logo: "M12 5a1.5 1.5 0 1 0 .01 0zM6 15.5a1.5 1.5 0 1 0 .01 0zM18 15.5a1.5 1.5 0 1 0 .01 0zM12 6.5 6 17h12z",
};

/** @param {string} name */
export const icon = (name) => h("svg.icon", { viewBox: "0 0 24 24", "aria-hidden": "true" }, h("path", { d: ICONS[name] }));

export const brand = () => h("div.brand", {}, icon("logo"), "Kvorum");

/** States have a shape and a word besides their colour. @param {Tone} tone @param {string} text */
export const badge = (tone, text) => h(`span.badge.${tone}`, {}, tone !== "plain" && tone !== "info" && icon(tone), text);

/** The colours of the conditions that the node reports. Any other is a warning. @type {Record<string, Tone>} */
const CONDITION_TONES = {
  running: "good", online: "good", "in sync": "good", ok: "good", unknown: "plain", "no report": "plain",
  DOWN: "bad", "other cluster": "bad", offline: "bad", stalled: "bad", full: "bad", leaderless: "bad", "below min ISR": "bad", failing: "bad", damaged: "bad",
};

export const toneOf = (condition = "unknown") => CONDITION_TONES[condition] ?? "warn";

export const conditionBadge = (condition = "unknown") => badge(toneOf(condition), { DOWN: "Down", ok: "OK" }[condition] ?? capital(condition));

/** @param {Tone} tone @param {Child} content */
export const notice = (tone, content) => h(`div.notice.${tone}`, { role: "status" }, icon(tone), h("div", {}, content));

/** @param {string[]} risks @param {boolean} accepted @param {() => unknown} toggle */
export const consentNotice = (risks, accepted, toggle, key = "") => notice("warn", [
  h("div.risks", {}, risks.map((text) => h("p", {}, text))),
  h("label.check", { "data-key": key }, h("input", { type: "checkbox", checked: accepted, onchange: toggle }), "I accept that")]);

/** @param {string} title @param {Child} hint */
export const empty = (title, hint = "") => h("div.empty", {}, h("strong", {}, title), h("p", {}, hint));

/** For a list from which ACLs may have removed everything. @param {string} things @param {Child} hint */
export const noneVisible = (things, hint) => empty(`No ${things} to show`, [session.user && "You see only those that you may describe. ", hint]);

/** @param {string} title @param {Child} tools @param {Child[]} content */
export const card = (title, tools, ...content) =>
  h("section.card", { "aria-label": title }, h("header", {}, h("h2", {}, title), tools), content);

/** @param {Record<string, Child>} values */
export const facts = (values) => h("dl.facts", {},
  Object.entries(values).map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))));

/** @param {string} page @param {Record<string, string>} params */
export const href = (page, params) => `#/${page}?${new URLSearchParams(params)}`;

/** @param {string} page @param {string} name */
export const link = (page, name) => h("a.name", { href: href(page, { name }) }, name || "(empty)");

/** @param {string} label @param {Record<string, string>} titles by id @param {string} current @param {(id: string) => string} hrefOf */
export const tabs = (label, titles, current, hrefOf) => h("nav.tabs", { "aria-label": label },
  Object.entries(titles).map(([id, title]) => h("a", { href: hrefOf(id), "aria-current": id === current && "page" }, title)));

/** Whether its data is from before a failure. @param {Resource<unknown>} resource */
export const isOld = ({ error }) => Boolean(error) || session.offline;

/** What is old loses its colours. @param {Resource<unknown>} resource @param {Child} content */
export const dated = (resource, content) => h(isOld(resource) ? "div.dated.old" : "div.dated", {}, content);

/** @template T @param {Resource<T>} resource @param {(data: T) => Child} view */
export function loaded(resource, view) {
  const { data, error, at } = resource;
  if (data !== undefined) {
    const since = at === undefined ? "" : `, from ${time(at).slice(0, 8)}`;
    return [isOld(resource) && notice("warn", `Showing older data${since}: ${error?.message ?? "no node responds"}`), dated(resource, view(data))];
  }
  if (!error) return h("div.card.loading", { role: "status", "aria-label": "Loading" });
  const status = error instanceof HttpError ? error.status : 0;
  const title = { 400: "Invalid request", 403: "Not authorized", 404: "Not found", 422: "Not possible" }[status] ?? "Not available";
  return h("div.card", { role: "alert" }, empty(title, sentence(error.message)));
}
