// A table that sorts, filters and draws one page of rows at a time.
import { h, withValue } from "./dom.js";
import { number } from "./format.js";
import { card, empty } from "./widgets.js";

/** A text of this length wraps, because names often differ only at their ends. A longer one is cut, and has a tooltip. */
const WRAPPED = { min: 24, max: 300 };
const collator = new Intl.Collator("en", { numeric: true });

/** Keeps a choice in history.state, where Back finds it again. @param {string} name @param {unknown} value */
export const remember = (name, value) => history.replaceState({ ...history.state, [name]: value }, "");

/** Returns a view that remembers its order, filter and page.
 * @template T @param {string} title @param {Column<T>[]} columns
 * @param {{none?: View, pageSize?: number, searchable?: boolean, key?: (row: T) => unknown}} options
 * key identifies a row, so that the focus stays with it. By default, that is its first column. */
export function table(title, columns, { none = () => empty("None"), pageSize = 50, searchable = true, key = columns[0].value } = {}) {
  /** @type {{sortedBy?: string, descending?: boolean, filter?: string, page?: number}} */
  const kept = history.state?.[title] ?? {};
  let sorted = columns.find((column) => column.title === kept.sortedBy);
  let { descending = false, filter = "", page = 0 } = kept;

  /** @param {number} to */
  function turnTo(to) {
    page = to;
    remember(title, { sortedBy: sorted?.title, descending, filter, page });
  }

  /** @param {T[]} all */
  function select(all) {
    const needle = filter.trim().toLowerCase();
    const rows = all.filter((row) => !needle || columns.some((c) => String(c.value(row) ?? "").toLowerCase().includes(needle)));
    if (!sorted) return rows;
    const { value, numeric } = sorted;
    return rows.sort((a, b) => (descending ? -1 : 1) * (numeric
      ? Number(value(a) ?? -1) - Number(value(b) ?? -1)
      : collator.compare(String(value(a)), String(value(b)))));
  }

  /** @param {Column<T>} column */
  function heading(column) {
    const onclick = () => {
      descending = sorted === column ? !descending : Boolean(column.numeric);
      sorted = column;
      turnTo(0);
    };
    const order = sorted === column && (descending ? "descending" : "ascending");
    return h(column.numeric ? "th.numeric" : "th", { scope: "col", "aria-sort": order }, h("button", { onclick }, column.title));
  }

  /** @param {T} row */
  const line = (row) => h("tr", { "data-key": JSON.stringify(key(row)) }, columns.map(({ value, cell, numeric }) => {
    const plain = value(row) ?? "–";
    const { length } = String(plain);
    const selector = numeric ? "td.numeric" : length >= WRAPPED.min && length <= WRAPPED.max ? "td.long" : "td";
    return h(selector, { title: length > WRAPPED.max && plain }, cell?.(row) ?? (numeric && typeof plain === "number" ? number(plain) : plain));
  }));

  /** @param {number} count */
  const pager = (count) => h("footer", {},
    h("span", {}, `${number(page * pageSize + 1)}–${number(Math.min(count, (page + 1) * pageSize))} of ${number(count)}`),
    h("button.button", { disabled: page === 0, onclick: () => turnTo(page - 1) }, "Previous"),
    h("button.button", { disabled: (page + 1) * pageSize >= count, onclick: () => turnTo(page + 1) }, "Next"));

  const oninput = withValue((value) => {
    filter = value;
    turnTo(0);
  });

  return (/** @type {T[]} */ all, /** @type {Child} */ tools = null) => {
    const rows = select(all);
    page = Math.max(0, Math.min(page, Math.ceil(rows.length / pageSize) - 1));
    const search = searchable && h("input", { type: "search", placeholder: "Filter  /", "aria-label": `Filter ${title}`, value: filter, oninput });
    if (rows.length === 0) return card(title, [tools, search], all.length > 0 ? empty("Nothing matches the filter") : none());
    return card(title, [tools, search],
      h("div.scroll", {}, h("table", {},
        h("thead", {}, h("tr", {}, columns.map(heading))),
        h("tbody", {}, rows.slice(page * pageSize, (page + 1) * pageSize).map(line)))),
      rows.length > pageSize && pager(rows.length));
  };
}
