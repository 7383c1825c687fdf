// Deleting a group.
import { plan, resourceOf } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { facts, loaded } from "../lib/widgets.js";

/** @param {string} name @returns {import("../lib/change.js").Form} */
export function deleteGroupForm(name) {
  const change = { command: "group rm", operands: [name] };
  /** @type {Resource<{groups: {visible_offsets: number}[]}>} */
  const planned = resourceOf(plan(change));
  return {
    title: `Delete ${name}`,
    verb: "Delete",
    danger: true,
    fields: () => [
      h("p", {}, "This deletes the group with its offsets, which cannot be restored. If its consumers return, they start where ",
        h("code", {}, "auto.offset.reset"), " says."),
      h("div.plan", {}, loaded(planned, ({ groups: [group] }) => [
        facts({ "Offsets that you may see": number(group.visible_offsets) }),
        h("p.muted", {}, "Offsets in topics that you may not describe are hidden, and are deleted too."),
      ])),
    ],
    change: () => change,
    done: () => `Deleted the group ${name}.`,
    next: () => "#/groups",
  };
}
