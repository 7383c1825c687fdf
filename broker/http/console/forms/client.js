// Slowing a client, and closing its connections.
import { finish } from "../lib/change.js";
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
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
    done: () => finish("Saved the quota."),
  };
}

/** @param {string[]} operands @returns {import("../lib/change.js").Form} */
export const disconnectForm = (operands) => ({
  title: `Disconnect ${operands.join(" ")}`,
  verb: "Disconnect",
  danger: true,
  fields: () => h("p", {}, "This closes all their connections on every broker. Requests in progress fail, and clients that may log in connect again."),
  change: () => ({ command: "client disconnect", operands }),
  done: (/** @type {{connections: number}} */ { connections }) => finish(`Closed ${plural(connections, "connection")}.`),
});
