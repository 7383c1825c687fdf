// Setting and removing the quotas of a user, a client id or an address.
import { h } from "../lib/dom.js";
import { editable, withUnit } from "../lib/units.js";
import { notice } from "../lib/widgets.js";
import { checkboxes, field, input, select } from "./fields.js";

/** @typedef {{key: keyof QuotaLimits, word: string, title: string, unit: string, hint: string}} Limit */
/** @type {Limit[]} */
export const LIMITS = [
  { key: "producer_byte_rate", word: "produce", title: "Produce", unit: "", hint: "Bytes per second, as in 10 MiB." },
  { key: "consumer_byte_rate", word: "fetch", title: "Fetch", unit: "", hint: "Bytes per second, as in 10 MiB." },
  { key: "request_percentage", word: "request", title: "Request time", unit: " %", hint: "Percent of one thread." },
  { key: "controller_mutation_rate", word: "mutations", title: "Mutations", unit: "/s", hint: "Partitions created or deleted per second." },
  { key: "connection_creation_rate", word: "connections", title: "Connections", unit: "/s", hint: "New connections per second." },
];

/** @param {Quota} quota @param {Limit} limit */
export const limitText = (quota, { key, unit }) => (quota[key] ? withUnit(key, String(quota[key])) + unit : "–");

/** Whom a quota limits, as operands. @param {Partial<Quota>} quota */
export const entityOf = ({ user, client_id: client, ip }) =>
  Object.entries({ user, client, ip }).filter(([, name]) => typeof name === "string").map((part) => part.join(":"));

/** @param {Quota} [quota] absent for a new one @param {Quota[]} taken which a new one must not replace @returns {import("../lib/change.js").Form} */
export function quotaForm(quota, taken = []) {
  const who = { kind: quota?.ip ? "ip" : "client", user: "", client: "", ip: "" };
  const before = Object.fromEntries(LIMITS.map(({ key }) => [key, editable(key, String(quota?.[key] ?? ""))]));
  const typed = { ...before };
  const limits = () => LIMITS.filter(({ word }) => (word === "connections") === (who.kind === "ip"));
  const entity = () => entityOf(quota
    ?? (who.kind === "ip" ? { ip: who.ip.trim() || null } : { user: who.user.trim() || null, client_id: who.client.trim() || null }));
  const exists = () => taken.some((other) => JSON.stringify(entityOf(other)) === JSON.stringify(entity()));
  const edited = () => limits().filter(({ key }) => typed[key].trim() !== before[key]);
  const emptied = () => edited().filter(({ key }) => !typed[key].trim());
  /** @param {string} label @param {string} part */
  const name = (label, part) => field(label, input(who, part, { placeholder: "* for the default" }));
  return {
    title: quota ? `Edit the quotas of ${entity().join(" ")}` : "Add a quota",
    verb: "Save",
    fields: () => [
      !quota && field("Applies to", select(who, "kind", [["client", "A user, a client id or both"], ["ip", "An address"]])),
      h("div.row", { "data-key": who.kind },
        !quota && (who.kind === "ip" ? name("IP address", "ip") : [name("User", "user"), name("Client id", "client")]),
        limits().map((limit) => field(limit.title, input(typed, limit.key), emptied().includes(limit) ? "To lift it, use Remove in the list." : limit.hint))),
      exists() && notice("warn", "This quota exists. Use Edit in its row."),
      h("p.muted", {}, "Each broker applies these limits separately."),
    ],
    ready: () => entity().length > 0 && !exists() && edited().length > 0 && emptied().length === 0,
    change: () => ({ command: "quota set", operands: [...entity(), ...edited().map(({ key, word }) => `${word}=${typed[key].trim()}`)] }),
    done: () => "Saved the quotas.",
  };
}

/** @param {Quota} quota @returns {import("../lib/change.js").Form} */
export function removeQuotaForm(quota) {
  const present = LIMITS.filter(({ key }) => quota[key]);
  const chosen = new Set(present.map(({ word }) => word));
  return {
    title: `Remove quotas of ${entityOf(quota).join(" ")}`,
    verb: "Remove",
    danger: true,
    fields: () => [
      checkboxes("Quotas to remove", chosen, present.map((limit) => [limit.word, `${limit.title} ${limitText(quota, limit)}`])),
      h("p.muted", {}, "A more general quota applies instead, if there is one."),
    ],
    ready: () => chosen.size > 0,
    // Without any name, a copy of the command would remove them all.
    change: () => ({ command: "quota rm", operands: [...entityOf(quota), ...(chosen.size > 0 ? chosen : ["QUOTA"])] }),
    done: () => "Removed the quotas.",
  };
}
