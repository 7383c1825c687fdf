// Signing in. Every request carries the credentials, so any node can take over without a session store.
import { get, session } from "../lib/api.js";
import { claimsOf, withParties } from "../lib/claims.js";
import { h, redraw, withFields, withValue } from "../lib/dom.js";
import { sentence } from "../lib/format.js";
import { beginSignOn, finishSignOn, isBackFromProvider, rememberSignOut, signsOnAtOnce } from "../lib/oidc.js";
import { brand, notice } from "../lib/widgets.js";

const MECHANISMS = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", "OAUTHBEARER"];
const CREDENTIALS_BYTES_MAX = 31 * 1024; // a node accepts 32 KiB of headers

/** @param {string} text */
const base64 = (text) => btoa(String.fromCharCode(...new TextEncoder().encode(text)));

let problem = "";
let busy = false;
/** The choice outlasts a change of the address, as the form's fields do. */
let mechanism = "";
/** Only a page that has just loaded may leave for the provider by itself, so a failure cannot cause a loop. */
let justLoaded = true;

/** Why a login was refused, without the broker's address and the SASL status. @param {string} message */
const reason = (message) => /Authentication failed: (.*): \{"status"/.exec(message)?.[1]
  ?? /Authentication failed.*/.exec(message)?.[0] ?? sentence(message);

/** @param {string} [refusal] why the broker no longer accepts the credentials */
export function endLogin(refusal) {
  if (session.user && refusal) problem = `Your session has ended. ${reason(refusal)}`;
  else if (session.user && session.node?.oidc) rememberSignOut();
  session.user = undefined;
}

/** @param {() => Promise<void>} step */
async function attempt(step) {
  busy = true;
  problem = "";
  await step().catch((error) => (problem = reason(error.message)));
  busy = false;
  redraw();
}

/** @param {string} enabled the listener's SASL mechanisms @param {() => void} done @returns {View} */
export function loginPage(enabled, done) {
  const offered = MECHANISMS.filter((name) => enabled.toUpperCase().includes(name));
  if (!offered.includes(mechanism)) [mechanism] = offered;
  const oidc = session.node?.oidc;

  /** @param {Login} user */
  async function enter(user) {
    if (user.authorization.length > CREDENTIALS_BYTES_MAX) throw new Error("the token exceeds 31 KiB. Make the identity provider send fewer claims");
    await get("login", {}, user).catch((cause) => {
      throw cause.status === 401 ? new Error(withParties(reason(cause.message), claimsOf(user.authorization)), { cause }) : cause;
    });
    session.user = user;
    done();
  }

  /** @param {Record<string, string>} fields */
  const signIn = ({ name = "Token", password, token }) => attempt(() => enter({
    name,
    mechanism,
    authorization: token ? `Bearer ${token.trim()}` : `Basic ${base64(`${name.replaceAll(":", "_")}:${password}`)}`,
    basicName: name.includes(":") ? name : undefined,
  }));

  if (oidc && isBackFromProvider()) attempt(() => finishSignOn(oidc).then((user) => user && enter(user)));
  else if (oidc && justLoaded && signsOnAtOnce(offered.length === 1)) attempt(() => beginSignOn(oidc));
  justLoaded = false;

  /** @param {string} label @param {string} name @param {string} type @param {string} autocomplete */
  const field = (label, name, type, autocomplete) =>
    h("label.field", {}, h("span", {}, label), h("input", { name, type, autocomplete, required: true, autofocus: name === "name" }));

  return () => h("main.login", {}, h("form.card", { onsubmit: withFields(signIn) },
    brand(),
    h("h1", {}, "Sign in"),
    h("p.muted", {}, `Use ${oidc ? "single sign-on or " : ""}your Kafka credentials. You will see what your ACLs allow.`),
    offered.length === 0 && notice("warn", "This cluster accepts only Kerberos, which the console cannot use. Enable a mechanism with passwords or tokens."),
    problem && notice("bad", problem),
    !isSecureContext && notice("warn", "This connection is not encrypted."),
    oidc && h("button.button.primary", { disabled: busy, onclick: () => attempt(() => beginSignOn(oidc)) }, "Use single sign-on"),
    mechanism !== "OAUTHBEARER" && field("User", "name", "text", "username"),
    mechanism !== "OAUTHBEARER" && field("Password", "password", "password", "current-password"),
    mechanism === "OAUTHBEARER" && field("Token", "token", "password", "off"),
    offered.length > 1 && h("label.field", {}, h("span", {}, "Mechanism"),
      h("select", { onchange: withValue((value) => (mechanism = value)) }, offered.map((name) => h("option", { selected: name === mechanism }, name)))),
    h(oidc ? "button.button" : "button.button.primary", { type: "submit", disabled: busy }, "Sign in")));
}
