// Deleting a group.
import { get, resourceOf } from "../lib/api.js";
import { announce } from "../lib/change.js";
import { h } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { facts, loaded, notice } from "../lib/widgets.js";

/** @param {string} name @returns {import("../lib/change.js").Form} */
export function deleteGroupForm(name) {
  /** @type {Resource<{groups: Group[]}>} */
  const described = resourceOf(get("group", { name }));
  return {
    title: `Delete ${name}`,
    verb: "Delete",
    danger: true,
    fields: () => [
      h("p", {}, "This deletes the group with its offsets, which cannot be restored. If its consumers return, they start where ",
        h("code", {}, "auto.offset.reset"), " says."),
      h("div.plan", {}, loaded(described, ({ groups: [{ members, partitions }] }) => [
        facts({ Members: number(members.length), "Partitions with offsets": number(partitions.filter((p) => p.committed !== null).length) }),
        members.length > 0 && notice("warn", "Stop the group's consumers first."),
      ])),
    ],
    change: () => ({ command: "group rm", operands: [name] }),
    done() {
      location.hash = "#/groups";
      announce(`Deleted the group ${name}.`);
      return null;
    },
  };
}
