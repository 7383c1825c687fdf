// Slowing a client, and closing its connections.
import { plan, resourceOf } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { number, plural } from "../lib/format.js";
import { facts, loaded } from "../lib/widgets.js";
import { field, input } from "./fields.js";

/** @param {string[]} quota the operands that the node suggests @returns {import("../lib/change.js").Form} */
export function slowForm(quota) {
  const entity = quota.slice(0, -1);
  const [kind, limit] = (quota.at(-1) ?? "").split("=");
  const state = { limit };
  return {
    title: `Slow ${entity.join(" ")}`,
    verb: "Set the quota",
    fields: () => [
      field(kind === "request" ? "Percent of a thread" : `Bytes per second to ${kind}`, input(state, "limit", { required: true, autofocus: true }),
        "The suggestion at least halves the rate on the busiest broker. It replaces any such quota of this client."),
      h("p.muted", {}, "Each broker applies the limit separately. You can remove it under Security."),
    ],
    change: () => ({ command: "quota set", operands: [...entity, `${kind}=${state.limit.trim()}`] }),
    done: () => "Saved the quota.",
  };
}

/** @param {string[]} operands @returns {import("../lib/change.js").Form} */
export function disconnectForm(operands) {
  const change = { command: "client disconnect", operands };
  /** @type {Resource<{connections: number}>} */
  const planned = resourceOf(plan(change));
  const done = (/** @type {{connections: number}} */ { connections }) => `Closed ${plural(connections, "connection")}.`;
  return {
    title: `Disconnect ${operands.join(" ")}`,
    verb: "Disconnect",
    danger: true,
    fields: () => [
      h("p", {}, "This closes all their connections on every broker. Requests in progress fail, and clients that may log in connect again."),
      h("div.plan", {}, loaded(planned, ({ connections }) => facts({ Connections: number(connections) }))),
    ],
    change: () => change,
    done,
    partly: done,
  };
}
