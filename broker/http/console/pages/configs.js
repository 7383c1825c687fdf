// The configs of a topic, broker or group: with units and meanings, and overrides first.
import { configForm } from "../forms/config.js";
import { get, poll } from "../lib/api.js";
import { rowButton } from "../lib/change.js";
import { h } from "../lib/dom.js";
import { table } from "../lib/table.js";
import { withUnit } from "../lib/units.js";
import { badge, href, loaded, tabs } from "../lib/widgets.js";

/** In order of precedence. @type {Record<string, string>} */
const SOURCES = {
  DYNAMIC_TOPIC_CONFIG: "This topic",
  DYNAMIC_GROUP_CONFIG: "This group",
  DYNAMIC_BROKER_CONFIG: "One broker",
  DYNAMIC_DEFAULT_BROKER_CONFIG: "All brokers",
  STATIC_BROKER_CONFIG: "Broker's settings",
  DEFAULT_CONFIG: "Default",
};

/** @param {DescribedConfig} config */
const rank = (config) => Object.keys(SOURCES).indexOf(config.source);

/** @param {DescribedConfig} config */
const sourceText = (config) => SOURCES[config.source] ?? config.source;

/** @param {DescribedConfig} config */
function valueCell({ name, value, sensitive }) {
  if (!value) return h("span.muted", {}, sensitive ? "Hidden" : value === null ? "–" : "Empty");
  const text = withUnit(name, value);
  return text === value ? h("code", {}, value) : [h("strong", {}, text), " ", h("small", {}, value)];
}

/** @param {AbortSignal} signal @param {ConfigKind} kind @param {string} name @returns {View} */
export function configTable(signal, kind, name) {
  /** @type {Resource<{configs: DescribedConfig[]}>} */
  const described = poll(signal, () => get("configs", { kind, name }));
  /** @param {DescribedConfig} config */
  const edit = (config) => (config.read_only
    ? h("span.muted", { title: "Change it in the broker's settings, and restart the broker." }, "Read-only")
    : rowButton("Edit", config.name, () => configForm(kind, name, config)));
  /** @type {Column<DescribedConfig>[]} */
  const columns = [
    { title: "Key", value: (c) => `${c.name} ${c.documentation ?? ""}`, cell: (c) => [h("strong", {}, c.name), " ", h("small", {}, c.documentation)] },
    { title: "Value", value: (c) => c.value && `${withUnit(c.name, c.value)} ${c.value}`, cell: valueCell },
    { title: "Set by", value: sourceText, cell: (c) => badge(c.source.startsWith("DYNAMIC") ? "info" : "plain", sourceText(c)) },
    { title: "Change", value: (c) => (c.read_only ? "Read-only" : "Edit"), cell: edit },
  ];
  const list = table("Configuration", columns);
  return () => h("div.configs", {}, loaded(described, ({ configs }) => list(configs.toSorted((a, b) => rank(a) - rank(b)))));
}

/** A group's page, with its configs in a second tab. @param {Page} details @returns {Page} */
export const withGroupConfigs = (details) => (signal, params) => {
  const name = params.get("name") ?? "";
  const current = params.get("tab") === "configuration" ? "configuration" : "details";
  const view = current === "details" ? details(signal, params) : configTable(signal, "group", name);
  return () => [tabs("Group", { details: "Details", configuration: "Configuration" }, current, (tab) => href("groups", { name, tab })), view()];
};
