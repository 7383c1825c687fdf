// Controls that keep what is typed in a member of a form's state.
import { h, withValue } from "../lib/dom.js";
import { consentNotice } from "../lib/widgets.js";

/** @typedef {import("../lib/dom.js").Attributes} Attributes */

/** @param {string} label @param {Child} control @param {Child} hint */
export const field = (label, control, hint = null) =>
  h("div.field", {}, h("label.field", {}, h("span", {}, label), control), hint && h("small", {}, hint));

/** @param {Record<string, string>} state @param {string} name @param {Attributes} attributes */
export const input = (state, name, attributes = {}) =>
  h("input", { spellcheck: "false", value: state[name], oninput: withValue((value) => (state[name] = value)), ...attributes });

/** @param {Record<string, string>} state @param {string} name @param {[string, string][]} choices values and labels @param {Attributes} attributes */
export const select = (state, name, choices, attributes = {}) => h("select", { onchange: withValue((value) => (state[name] = value)), ...attributes },
  choices.map(([value, label]) => h("option", { value, selected: value === state[name] }, label)));

/** @param {string} title @param {Set<string>} chosen @param {[string, string][]} choices values and labels */
export const checkboxes = (title, chosen, choices) => h("div.field", { role: "group", "aria-label": title }, h("span", {}, title),
  h("div.choices", {}, choices.map(([value, label]) => h("label.check", { "data-key": value },
    h("input", { type: "checkbox", checked: chosen.has(value), onchange: () => chosen.delete(value) || chosen.add(value) }), label))));

/** Attributes of an input whose text must stay out of the document's markup. */
export const SECRET = { type: "password", value: undefined, autocomplete: "new-password" };

/** A risk that the user must accept, and accept again after editing the change.
 * @param {() => Change} change @param {() => string | false} risk */
export function consent(change, risk) {
  let accepted = "";
  const key = () => JSON.stringify(change());
  return {
    given: () => !risk() || accepted === key(),
    view: () => risk() && consentNotice([String(risk())], accepted === key(), () => (accepted = accepted === key() ? "" : key()), key()),
  };
}

/** A list of names and values that can grow and shrink. */
export class Pairs {
  /** @type {{id: string, name: string, value: string}[]} */
  rows = [];
  added = 0;

  /** @param {string} noun @param {Attributes} nameAttributes */
  constructor(noun, nameAttributes = {}) {
    this.noun = noun;
    this.nameAttributes = nameAttributes;
  }

  view() {
    const { noun, rows } = this;
    const pattern = "[^=]+"; // the command splits NAME=VALUE at the first one
    return h("div.pairs", {},
      h("div", {}, rows.map((row, i) => h("div.pair", { "data-key": row.id },
        input(row, "name", { "aria-label": `Name of ${noun} ${i + 1}`, placeholder: "Name", required: true, pattern, title: "A name without =", ...this.nameAttributes }),
        input(row, "value", { "aria-label": `Value of ${noun} ${i + 1}`, placeholder: "Value" }),
        h("button.button", { "aria-label": `Remove ${noun} ${i + 1}`, onclick: () => rows.splice(i, 1) }, "×")))),
      h("button.plain-link", { onclick: () => rows.push({ id: String(this.added++), name: "", value: "" }) }, `Add a ${noun}`));
  }
}
