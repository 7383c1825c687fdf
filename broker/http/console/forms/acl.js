// Adding ACLs, and removing one.
import { h } from "../lib/dom.js";
import { number, plural } from "../lib/format.js";
import { facts } from "../lib/widgets.js";
import { checkboxes, field, input, select } from "./fields.js";

const OPEN_KEY = "allow.everyone.if.no.acl.found";
const CLUSTER = { pattern_type: "Literal", resource_name: "kafka-cluster" };
const PRINCIPAL = /^(User|Role):(.+)$/s;
/** By type of resource. @type {Record<string, string[]>} */
const OPERATIONS = {
  Topic: ["Read", "Write", "Create", "Delete", "Alter", "Describe", "DescribeConfigs", "AlterConfigs", "All"],
  Group: ["Read", "Delete", "Describe", "DescribeConfigs", "AlterConfigs", "All"],
  TransactionalId: ["Write", "Describe", "TwoPhaseCommit", "All"],
  Cluster: ["Create", "Alter", "Describe", "DescribeConfigs", "AlterConfigs", "ClusterAction", "IdempotentWrite", "All"],
};

/** @param {Acl} acl */
const isPrefix = (acl) => acl.pattern_type === "Prefixed";

/** @param {Acl} acl */
const isWildcard = (acl) => !isPrefix(acl) && acl.resource_name === "*";

/** @param {Acl} acl */
export const patternText = (acl) => (isPrefix(acl) ? "Prefix" : isWildcard(acl) ? "Any name" : "Exact name");

/** Other tools can create ACLs for which the admin command has no words. @param {Acl} acl */
export const isExpressible = (acl) => PRINCIPAL.test(acl.principal) && acl.resource_type in OPERATIONS && !(acl.resource_type === "Cluster" && isPrefix(acl));

/** DescribeConfigs becomes describe-configs. @param {string} name */
const word = (name) => name.replace(/(?<=[a-z])[A-Z]/g, "-$&").toLowerCase();

/** @param {Acl} acl */
const operandsOf = (acl) => [acl.principal, word(acl.operation),
  acl.resource_type === "Cluster" ? "cluster" : `${word(acl.resource_type)}:${acl.resource_name}${isPrefix(acl) ? "*" : ""}`];

/** @param {Acl} acl */
const exactOption = (acl) => (!isPrefix(acl) && !isWildcard(acl) && acl.resource_name.endsWith("*")) || undefined;

/** On an open cluster, the first and the last ACL of a resource also change the rights of all other clients.
 * @param {{warnings?: string[]}} dryRun */
const risks = ({ warnings = [] }) => warnings.filter((text) => text.includes(OPEN_KEY));

/** @param {Acl} acl */
const identity = (acl) => JSON.stringify([acl.permission, acl.principal, acl.operation, acl.resource_type, acl.pattern_type, acl.resource_name, acl.host]);

/** @param {Acl[]} acls those of the change @param {Acl[]} present those from before it */
function addedText(acls, present) {
  const known = new Set(present.map(identity));
  const existing = acls.filter((acl) => known.has(identity(acl))).length;
  return `Added ${plural(acls.length - existing, "ACL")}.${existing > 0 ? ` ${number(existing)} existed already.` : ""}`;
}

/** @param {string | null} principal to start with @param {Acl[]} present @returns {import("../lib/change.js").Form} */
export function addAclForm(principal, present) {
  const [, kind = "User", who = ""] = PRINCIPAL.exec(principal ?? "") ?? [];
  const state = { permission: "Allow", kind, who, type: "Topic", pattern: "Literal", name: "", host: "" };
  /** @type {Set<string>} */
  const chosen = new Set();
  // A pasted Role:ops must not become User:Role:ops, whose Deny would match nobody.
  const isWhole = () => state.who !== who && PRINCIPAL.test(state.who.trim());
  const whoHint = () => (isWhole() ? "Its prefix overrides the type." : state.kind === "User" ? "* is every user." : "As in the token's claim.");
  /** Its operation is a list. @returns {Acl} */
  const acl = () => ({
    permission: state.permission,
    principal: isWhole() ? state.who.trim() : `${state.kind}:${state.who === who ? who : state.who.trim()}`,
    operation: OPERATIONS[state.type].filter((operation) => chosen.has(operation)).join(),
    resource_type: state.type,
    // An empty prefix would read as the wildcard.
    ...(state.type === "Cluster" ? CLUSTER : { pattern_type: state.name.trim() ? state.pattern : "Literal", resource_name: state.name.trim() }),
    host: state.host.trim(),
  });
  /** @returns {Change} */
  const change = () => ({ command: `acl ${word(state.permission)}`, operands: operandsOf(acl()), options: { host: acl().host || undefined, exact: exactOption(acl()) } });
  const complete = () => Boolean(acl().operation && acl().resource_name);
  const nameHint = () => (acl().resource_name.includes("*") && !isWildcard(acl()) ? "This * is not a wildcard." : state.pattern === "Literal" && "* is any name.");
  return {
    title: "Add an ACL",
    verb: "Add",
    fields: () => [
      h("div.row.three", {},
        field("Permission", select(state, "permission", [["Allow", "Allow"], ["Deny", "Deny"]]), state.permission === "Deny" && "It overrides every Allow."),
        field("Principal type", select(state, "kind", [["User", "User"], ["Role", "Role"]])),
        field("Principal name", input(state, "who", { required: true, autofocus: true }), whoHint())),
      h("div.row.three", {},
        field("Resource type", select(state, "type", Object.keys(OPERATIONS).map((type) => [type, type]))),
        state.type !== "Cluster" && [
          field("Matches", select(state, "pattern", [["Literal", "Exact name"], ["Prefixed", "Prefix"]])),
          field("Resource name", input(state, "name", { required: true }), nameHint())]),
      checkboxes("Operations", chosen, OPERATIONS[state.type].map((operation) => [operation, operation])),
      field("Host", input(state, "host", { placeholder: "Any, or as in 10.1.2.3 or 10.0.0.0/8" })),
    ],
    ready: complete,
    risks,
    change,
    done: (/** @type {{acls: Acl[]}} */ { acls }) => addedText(acls, present),
  };
}

/** @param {Acl} acl @returns {import("../lib/change.js").Form} */
export function removeAclForm(acl) {
  /** Without the host, even "*", it would match those of all hosts. @returns {Change} */
  const change = () => ({ command: "acl rm", operands: [word(acl.permission), ...operandsOf(acl)], options: { host: acl.host, exact: exactOption(acl) } });
  return {
    title: "Remove an ACL",
    verb: "Remove",
    danger: true,
    fields: () => [
      facts({ Principal: acl.principal, Permission: acl.permission, Operation: acl.operation }),
      facts({ Resource: acl.resource_type, [patternText(acl)]: acl.resource_name, Host: acl.host === "*" ? "Any" : acl.host }),
      h("p.muted", {}, "This also applies to clients that are connected."),
    ],
    risks,
    change,
    done: () => "Removed the ACL.",
  };
}
