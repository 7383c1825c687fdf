// Creating a SCRAM user, setting its password, and deleting it.
import { get, HttpError, plan, resourceOf, session } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { loaded, notice } from "../lib/widgets.js";
import { checkboxes, field, input, SECRET } from "./fields.js";

const DEFAULT_ITERATIONS = 4096;

/** @param {string} name */
const isOwnLogin = (name) => session.user?.name === name && session.user.mechanism.startsWith("SCRAM");

/** @param {string} name */
const ownLoginNotice = (name) => isOwnLogin(name) && notice("warn", "You are signed in as this user, so this signs you out.");

/** @param {User[]} taken whose passwords a new user must not replace @param {User} [user] absent for a new one
 * @returns {import("../lib/change.js").Form} */
export function userForm(taken, user) {
  const state = { name: "", password: "", again: "" };
  const name = () => user?.name ?? state.name.trim();
  const exists = () => taken.some((other) => other.name === name());
  /** @type {Resource<{acls: Acl[]}>} */
  const acls = user ? {} : resourceOf(get("acls"));
  const inherited = () => (exists() ? 0 : acls.data?.acls.filter((acl) => acl.principal === `User:${name()}`).length ?? 0);
  // A new password must not get a weaker hash than the old one.
  const iterations = Math.max(DEFAULT_ITERATIONS, ...user?.credentials.map((c) => c.iterations) ?? []);
  return {
    title: user ? `Set the password of ${user.name}` : "Create a user",
    verb: user ? "Save" : "Create",
    fields: () => [
      !user && field("Name", input(state, "name", { required: true, autofocus: true }), exists() && "This user exists. Use Set password in its row."),
      h("div.row", {},
        field("Password", input(state, "password", { ...SECRET, required: true })),
        field("Repeat it", input(state, "again", { ...SECRET, required: true }), state.again && state.again !== state.password && "The passwords differ.")),
      inherited() > 0 && notice("warn", `The cluster already has ${plural(inherited(), "ACL")} for this name, which the new user gets.`),
      h("p.muted", {}, "The command below asks for the password."),
      !isSecureContext && notice("warn", "This page does not use HTTPS, so it sends the password unencrypted."),
      user && ownLoginNotice(user.name),
    ],
    ready: () => !exists() && state.again === state.password,
    change: () => ({
      command: "user set",
      operands: [name()],
      options: { iterations: iterations > DEFAULT_ITERATIONS ? String(iterations) : undefined },
      password: state.password,
      expect: { exists: Boolean(user) },
    }),
    done: () => `Saved the user ${name()}.`,
  };
}

/** @param {string} name @returns {import("../lib/change.js").Form} */
export function deleteUserForm(name) {
  /** @type {Set<string>} */
  const chosen = new Set();
  /** @type {Resource<{action: string}>} */
  const planned = resourceOf(plan({ command: "user rm", operands: [name] }));
  const done = (/** @type {{closed_connections?: number}} */ { closed_connections: closed }) =>
    `Deleted the user ${name}${closed === undefined ? "" : `, and closed ${plural(closed, "connection")}`}.`;
  return {
    title: `Delete ${name}`,
    verb: "Delete",
    danger: true,
    fields: () => [
      h("div.plan", {}, loaded(planned, ({ action }) => h("p", {}, `This will ${action}, who can then no longer log in. The user's ACLs and quotas stay.`))),
      checkboxes("Open connections", chosen, [["disconnect", "Close them"]]),
      !chosen.size && h("p.muted", {}, "Otherwise they last until ", h("code", {}, "connections.max.reauth.ms"), "."),
      ownLoginNotice(name),
      chosen.size > 0 && isOwnLogin(name) && notice("warn", "Without a login, you cannot close them afterwards. Let another user delete this one."),
    ],
    ready: () => !(planned.error instanceof HttpError && planned.error.status === 422),
    change: () => ({ command: "user rm", operands: [name], options: { disconnect: chosen.size > 0 || undefined } }),
    done,
    partly: done,
  };
}
