// Who is connected, and who causes the load.
import { disconnectForm, slowForm } from "../forms/client.js";
import { get, poll } from "../lib/api.js";
import { rowButton } from "../lib/change.js";
import { h } from "../lib/dom.js";
import { byteRate, number, sentence } from "../lib/format.js";
import { commandLine } from "../lib/shell.js";
import { table } from "../lib/table.js";
import { empty, href, link, loaded, notice, tabs } from "../lib/widgets.js";

const DEFAULT_VIEW = "user,client";
const VIEWS = { [DEFAULT_VIEW]: "By client", user: "By user", "user,client,ip": "By instance", ip: "By address", software: "By software", topic: "By topic" };
const NAMES_IN_HINT = 20;

/** The busiest name, and how many others there are.
 * @param {string} title @param {(c: ClientRow) => string[]} namesOf @param {(name: string) => Child} show @returns {Column<ClientRow>} */
const namesColumn = (title, namesOf, show = (name) => h("bdi", {}, name || "(empty)")) => ({
  title,
  value: (c) => namesOf(c).join(" ") || null,
  cell(c) {
    const [first, ...others] = namesOf(c);
    return first === undefined ? null
      : [show(first), others.length > 0 && h("small.muted", { title: others.slice(0, NAMES_IN_HINT).join("\n") }, ` +${number(others.length)}`)];
  },
});

/** The operands that select exactly this row, or none if there are no such. @param {ClientRow} c @param {string} by */
function selector(c, by) {
  /** @type {Record<string, string[]>} */
  const names = { user: c.users, client: c.client_ids, ip: c.addresses };
  const parts = by.split(",");
  return c.connections > 0 && parts.every((part) => names[part]?.length === 1) ? parts.map((part) => `${part}:${names[part][0]}`) : [];
}

/** @param {ClientRow} c @param {string} by */
function actions(c, by) {
  const { quota } = c;
  const operands = selector(c, by);
  return h("div.row-actions", {},
    quota && rowButton("Slow", quota.slice(0, -1).join(" "), () => slowForm(quota)),
    operands.length > 0 && rowButton("Disconnect", operands.join(" "), () => disconnectForm(operands)));
}

/** What the rows are grouped by comes first. The other names follow the buttons, which long ones would push out of sight.
 * @param {string} by @returns {Column<ClientRow>[]} */
function columns(by) {
  const names = Object.entries({
    user: namesColumn("User", (c) => c.users),
    client: namesColumn("Client id", (c) => c.client_ids),
    ip: namesColumn("Address", (c) => c.addresses),
    topic: namesColumn("Topic", (c) => c.topics, (name) => link("topics", name)),
    software: namesColumn("Software", (c) => c.software),
  });
  const named = (/** @type {boolean} */ grouped) => names.filter(([part]) => by.split(",").includes(part) === grouped).map(([, column]) => column);
  return [
    ...named(true),
    { title: "Connections", numeric: true, value: (c) => c.connections },
    { title: "Requests/s", numeric: true, value: (c) => c.requests_per_s },
    { title: "Produced", numeric: true, value: (c) => c.produce_bytes_per_s, cell: (c) => byteRate(c.produce_bytes_per_s) },
    { title: "Consumed", numeric: true, value: (c) => c.fetch_bytes_per_s, cell: (c) => byteRate(c.fetch_bytes_per_s) },
    { title: "Change", value: () => "", cell: (c) => actions(c, by) },
    ...named(false),
  ];
}

/** @type {Page} */
export function clientsPage(signal, params) {
  const by = Object.keys(VIEWS).find((view) => view === params.get("by")) ?? DEFAULT_VIEW;
  /** @type {Resource<Clients>} */
  const report = poll(signal, () => get("clients", { by }));
  const all = columns(by);
  const key = (/** @type {ClientRow} */ c) => all.slice(0, by.split(",").length).map((column) => column.value(c));
  const list = table("Busiest clients", all, { key, none: () => empty("No clients to show") });
  return () => [
    tabs("Rows", VIEWS, by, (view) => href("clients", { by: view })),
    loaded(report, ({ clients, total, warnings }) => [
      warnings.length > 0 && notice("warn", warnings.map((text) => h("p", {}, `${sentence(text)}.`))),
      list(clients),
      clients[0]?.quota && h("p", {}, "To slow the busiest: ", h("code", {}, commandLine({ command: "quota set", operands: clients[0].quota }))),
      h("p.muted", {}, "The rates are averages over the last 5 to 10 seconds.",
        total > clients.length && [` These are the ${number(clients.length)} busiest of ${number(total)}. For all, run `, h("code", {}, "kvorum client ls"), "."]),
    ]),
  ];
}
