// Setting one config, or removing its override.
import { finish } from "../lib/change.js";
import { h } from "../lib/dom.js";
import { commandLine } from "../lib/shell.js";
import { editable, unitExamples, withoutUnit, withUnit } from "../lib/units.js";
import { facts } from "../lib/widgets.js";
import { consent, field, input, SECRET, select } from "./fields.js";

/** Keys whose new value can delete records at once. */
const DELETING = /^(log\.)?(retention\.\w+|cleanup\.policy)$/;

/** @param {string} key @param {string | null | undefined} value */
const shown = (key, value) => (value ? withUnit(key, value) : "–");

/** Whether the value may keep fewer records than the present one. @param {DescribedConfig} config @param {string} value */
function mayDelete({ name, value: present }, value) {
  /** @param {string | null} text */
  const limit = (text) => (text === "-1" ? Infinity : Number(text ?? NaN));
  return DELETING.test(name) && value !== present && !(limit(value) >= limit(present));
}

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
  const value = () => withoutUnit(key, state.value);
  /** @param {string} text @returns {Change} */
  const changeTo = (text) => ({ command: removes() ? "config unset" : "config set", operands: [kind, state.resource, removes() ? key : `${key}=${text}`] });
  const change = () => changeTo(value());
  // A fallback may have another unit, as log.retention.hours does.
  const inherited = () => withoutUnit(key, shown(fallback()?.name ?? key, fallback()?.value));
  const loss = consent(change, () => mayDelete(config, removes() ? inherited() : value())
    && "This can delete records within seconds, and they cannot be restored.");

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
    loss.view(),
  ];

  return {
    title: `Edit ${key}`,
    verb: "Save",
    fields,
    change,
    command: () => commandLine(changeTo(config.sensitive ? "SECRET" : value())),
    ready: loss.given,
    done: () => finish(removes() ? `Removed the override of ${key}.` : `Saved ${key}.`),
  };
}
