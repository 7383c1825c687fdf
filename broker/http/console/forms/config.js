// Setting one config, or removing its override.
import { h } from "../lib/dom.js";
import { commandLine } from "../lib/shell.js";
import { editable, entry, unitExamples, withUnit } from "../lib/units.js";
import { facts, notice } from "../lib/widgets.js";
import { field, input, SECRET, select } from "./fields.js";

/** Brokers refuse a value of their own for these. */
const CLUSTER_WIDE = ["log.flush.interval.messages", "min.insync.replicas", "unclean.leader.election.enable"];

/** @param {string} key @param {string | null | undefined} value */
const shown = (key, value) => (value ? withUnit(key, value) : "–");

/** @param {{deletions: {topic: string | null, text: string}[]}} dryRun */
const losses = ({ deletions }) => (deletions.length === 0 ? []
  : [...deletions.map(({ topic, text }) => (topic === null ? text : `Topic ${text}`)), "What this deletes does not go to the trash."]);

/** @param {ConfigKind} kind @param {string} name @param {DescribedConfig} config @returns {import("../lib/change.js").Form} */
export function configForm(kind, name, config) {
  const key = config.name;
  const clusterWide = kind === "broker" && (config.source === "DYNAMIC_DEFAULT_BROKER_CONFIG" || CLUSTER_WIDE.includes(key));
  const state = { value: editable(key, config.value ?? ""), resource: clusterWide ? "all" : name };
  let removing = false;

  const source = () => (kind === "broker" && state.resource === "all" ? "DYNAMIC_DEFAULT_BROKER_CONFIG" : `DYNAMIC_${kind.toUpperCase()}_CONFIG`);
  const overrideAt = () => config.synonyms.findIndex((synonym) => synonym.source === source());
  const fallback = () => config.synonyms[overrideAt() + 1];
  /** What applies in the chosen scope. All brokers do not share this broker's override. */
  const present = () => (state.resource === "all" && config.source === "DYNAMIC_BROKER_CONFIG" ? config.synonyms[1] : config);
  /** A removal stays one when the scope changes, even if the new scope has nothing to remove. */
  const removesNothing = () => removing && overrideAt() < 0;
  /** @param {string} text @returns {Change} */
  const changeTo = (text) => ({ command: removing ? "config unset" : "config set", operands: [kind, state.resource, removing ? key : entry(key, text)] });

  const presentText = () => editable(key, present()?.value ?? "");
  const scope = {
    get resource() { return state.resource; },
    set resource(chosen) {
      const untouched = state.value === presentText();
      state.resource = chosen;
      if (untouched) state.value = presentText();
    },
  };

  const control = () => (config.type === "boolean" && !removing
    ? select(state, "value", [["true", "true"], ["false", "false"]], { "data-key": state.resource })
    : input(state, "value", { ...(config.sensitive ? SECRET : { "data-key": state.resource }), autofocus: true, disabled: removing }));

  const fields = () => [
    config.documentation && h("p.muted", {}, config.documentation),
    facts({
      Now: config.sensitive ? "Hidden" : shown(present()?.name ?? key, present()?.value),
      ...(overrideAt() >= 0 && { "Without the override": shown(fallback()?.name ?? key, fallback()?.value) }),
    }),
    kind === "broker" && field("Apply to", select(scope, "resource", [[name, `Broker ${name}`], ["all", "All brokers"]])),
    field("New value", control(), unitExamples(key) && `A number, or as in ${unitExamples(key)}.`),
    (removing || overrideAt() >= 0)
      && h("label.check", {}, h("input", { type: "checkbox", checked: removing, onchange: () => (removing = !removing) }), "Remove the override"),
    removesNothing() && notice("warn", `There is no override for ${state.resource === "all" ? "all brokers" : `broker ${name}`}, so nothing can be removed.`),
  ];

  return {
    title: `Edit ${key}`,
    verb: "Save",
    fields,
    ready: () => !removesNothing(),
    change: () => changeTo(state.value),
    command: () => commandLine(changeTo(config.sensitive ? "SECRET" : state.value)),
    risks: config.sensitive ? undefined : losses,
    done: () => (removing ? `Removed the override of ${key}.` : `Saved ${key}.`),
  };
}
