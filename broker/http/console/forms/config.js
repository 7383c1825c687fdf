// Setting one config, or removing its override.
import { h } from "../lib/dom.js";
import { commandLine } from "../lib/shell.js";
import { editable, entry, unitExamples, withUnit } from "../lib/units.js";
import { facts } from "../lib/widgets.js";
import { field, input, SECRET, select } from "./fields.js";

/** @param {string} key @param {string | null | undefined} value */
const shown = (key, value) => (value ? withUnit(key, value) : "–");

/** @param {{deletions: {topic: string | null, text: string}[]}} dryRun */
const losses = ({ deletions }) => (deletions.length === 0 ? []
  : [...deletions.map(({ topic, text }) => (topic === null ? text : `Topic ${text}`)), "What this deletes does not go to the trash."]);

/** @param {ConfigKind} kind @param {string} name @param {DescribedConfig} config @returns {import("../lib/change.js").Form} */
export function configForm(kind, name, config) {
  const key = config.name;
  const clusterWide = kind === "broker" && config.source === "DYNAMIC_DEFAULT_BROKER_CONFIG";
  const state = { value: editable(key, config.value ?? ""), resource: clusterWide ? "all" : name };
  let removing = false;

  const source = () => (kind === "broker" && state.resource === "all" ? "DYNAMIC_DEFAULT_BROKER_CONFIG" : `DYNAMIC_${kind.toUpperCase()}_CONFIG`);
  const overrideAt = () => config.synonyms.findIndex((synonym) => synonym.source === source());
  const fallback = () => config.synonyms[overrideAt() + 1];
  const removes = () => removing && overrideAt() >= 0;
  /** @param {string} text @returns {Change} */
  const changeTo = (text) => ({ command: removes() ? "config unset" : "config set", operands: [kind, state.resource, removes() ? key : entry(key, text)] });

  const control = () => (config.type === "boolean" && !removes()
    ? select(state, "value", [["true", "true"], ["false", "false"]])
    : input(state, "value", { ...(config.sensitive && SECRET), autofocus: true, disabled: removes() }));

  const fields = () => [
    config.documentation && h("p.muted", {}, config.documentation),
    facts({
      Now: config.sensitive ? "Hidden" : shown(key, config.value),
      ...(overrideAt() >= 0 && { "Without the override": shown(fallback()?.name ?? key, fallback()?.value) }),
    }),
    kind === "broker" && field("Apply to", select(state, "resource", [[name, `Broker ${name}`], ["all", "All brokers"]])),
    field("New value", control(), unitExamples(key) && `A number, or as in ${unitExamples(key)}.`),
    overrideAt() >= 0 && h("label.check", {}, h("input", { type: "checkbox", checked: removing, onchange: () => (removing = !removing) }), "Remove the override"),
  ];

  return {
    title: `Edit ${key}`,
    verb: "Save",
    fields,
    change: () => changeTo(state.value),
    command: () => commandLine(changeTo(config.sensitive ? "SECRET" : state.value)),
    risks: config.sensitive ? undefined : losses,
    done: () => (removes() ? `Removed the override of ${key}.` : `Saved ${key}.`),
  };
}
