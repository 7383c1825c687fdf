// Users, ACLs and quotas.
import { addAclForm, isExpressible, patternText, removeAclForm } from "../forms/acl.js";
import { entityOf, LIMITS, limitText, quotaForm, removeQuotaForm } from "../forms/quota.js";
import { deleteUserForm, userForm } from "../forms/user.js";
import { get, HttpError, poll } from "../lib/api.js";
import { changeButton, rowButton } from "../lib/change.js";
import { h } from "../lib/dom.js";
import { capital, sentence } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, empty, href, loaded, notice, tabs } from "../lib/widgets.js";

/** @param {string} title @param {string} command */
const addWith = (title, command) => () => empty(title, ["Add one with ", h("code", {}, command)]);

/** @param {string} principal @param {string} text */
const aclsLink = (principal, text) => h("a.name", { href: href("security", { tab: "acls", principal }) }, text);

/** @template T @param {(row: T) => Child} buttons @returns {Column<T>} */
const changeColumn = (buttons) => ({ title: "Change", value: () => "", cell: (row) => h("div.row-actions", {}, buttons(row)) });

/** @type {Column<User>[]} */
const USER_COLUMNS = [
  { title: "User", value: (u) => u.name },
  { title: "Mechanisms", value: (u) => u.credentials.map((c) => c.mechanism).join(), cell: (u) => u.credentials.map((c) => badge("plain", c.mechanism)) },
  { title: "Iterations", value: (u) => [...new Set(u.credentials.map((c) => c.iterations))].join(", ") },
  { title: "Rights", value: () => "", cell: (u) => aclsLink(`User:${u.name}`, "Show ACLs") },
  changeColumn((u) => [rowButton("Set password", `of ${u.name}`, () => userForm([], u)), rowButton("Delete", u.name, () => deleteUserForm(u.name))]),
];

/** @type {Column<Acl>[]} */
const ACL_COLUMNS = [
  { title: "Principal", value: (a) => a.principal, cell: (a) => [aclsLink(a.principal, a.principal), a.warning && h("div", { title: sentence(a.warning) }, badge("warn", "May match nothing"))] },
  { title: "Permission", value: (a) => a.permission, cell: (a) => badge(a.permission.toLowerCase() === "deny" ? "bad" : "good", capital(a.permission)) },
  { title: "Operation", value: (a) => capital(a.operation) },
  { title: "Resource", value: (a) => capital(a.resource_type) },
  { title: "Name", value: (a) => a.resource_name, cell: (a) => h("code", {}, a.resource_name) },
  { title: "Matches", value: patternText },
  { title: "Host", value: (a) => (a.host === "*" ? "Any" : a.host) },
];

/** @param {string} title @param {"user" | "client_id" | "ip"} part @returns {Column<Quota>} */
const entityColumn = (title, part) => ({ title, value: (q) => q[part], cell: (q) => (q[part] === "*" ? badge("plain", "Default") : null) });

/** @type {Column<Quota>[]} */
const QUOTA_COLUMNS = [
  entityColumn("User", "user"), entityColumn("Client id", "client_id"), entityColumn("Address", "ip"),
  ...LIMITS.map((limit) => /** @type {Column<Quota>} */ ({ title: limit.title, numeric: true, value: (q) => q[limit.key], cell: (q) => limitText(q, limit) })),
  changeColumn((q) => [rowButton("Edit", entityOf(q).join(" "), () => quotaForm(q)), rowButton("Remove", entityOf(q).join(" "), () => removeQuotaForm(q))]),
];

/** @type {Page} */
function usersTab(signal) {
  /** @type {Resource<{users: User[]}>} */
  const users = poll(signal, () => get("users"));
  const list = table("SCRAM users", USER_COLUMNS, { none: addWith("No SCRAM users", "kvorum user set NAME") });
  return () => loaded(users, (data) => [
    list(data.users, changeButton("add", "Create user", () => userForm(data.users))),
    h("p.muted", {}, "The cluster keeps no list of those who sign in with PLAIN, a certificate, a token or Kerberos."),
  ]);
}

/** Null without an authorizer. @returns {Promise<Acl[] | null>} */
async function loadAcls() {
  try {
    return /** @type {{acls: Acl[]}} */ (await get("acls")).acls;
  } catch (error) {
    if (error instanceof HttpError && error.message.includes("SECURITY_DISABLED")) return null;
    throw error;
  }
}

/** @type {Page} */
function aclsTab(signal, params) {
  const principal = params.get("principal");
  const acls = poll(signal, loadAcls);
  const remove = changeColumn((/** @type {Acl} */ acl) => (isExpressible(acl)
    ? rowButton("Remove", "this ACL", () => removeAclForm(acl))
    : h("span.muted", { title: "kvorum acl rm cannot name this ACL alone." }, "Use kafka-acls")));
  const list = table("ACLs", [...ACL_COLUMNS, remove], { key: (acl) => acl, none: addWith("No ACLs", "kvorum acl allow User:NAME read topic:TOPIC") });
  return () => loaded(acls, (all) => {
    if (!all) return h("div.card", {}, empty("No authorizer", ["Every client may do everything. To use ACLs, set ", h("code", {}, "authorizer.class.name"), "."]));
    return [
      principal !== null && notice("info", ["These are the ACLs of ", h("bdi", {}, principal), " and of all users. Super users need none. ",
        h("a", { href: href("security", { tab: "acls" }) }, "Show all")]),
      list(all.filter((acl) => principal === null || acl.principal === principal || acl.principal === "User:*"),
        changeButton("add", "Add ACL", () => addAclForm(principal, all))),
    ];
  });
}

/** @type {Page} */
function quotasTab(signal) {
  /** @type {Resource<{quotas: Quota[]}>} */
  const quotas = poll(signal, () => get("quotas"));
  const list = table("Quotas on each broker", QUOTA_COLUMNS, { key: entityOf, none: addWith("No quotas", "kvorum quota set user:NAME produce=10M") });
  return () => h("div.quotas", {}, loaded(quotas, (data) => list(data.quotas, changeButton("add", "Add quota", () => quotaForm(undefined, data.quotas)))));
}

const TABS = Object.entries({ users: usersTab, acls: aclsTab, quotas: quotasTab });

/** @type {Page} */
export function securityPage(signal, params) {
  const [current, open] = TABS.find(([tab]) => tab === params.get("tab")) ?? TABS[0];
  const view = open(signal, params);
  return () => [tabs("Security", { users: "Users", acls: "ACLs", quotas: "Quotas" }, current, (tab) => href("security", { tab })), view()];
}
