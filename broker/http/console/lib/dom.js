// Views describe elements, and redraw() patches the document to match, which keeps the focus, the
// selection and typed input. A description never changes, so it can be kept and drawn again.
// Strings only ever become text nodes.

const SVG_TAGS = new Set(["svg", "path", "rect"]);
const HANDLERS = ["onclick", "oninput", "onchange", "onsubmit", "onclose", "onkeydown", "onpointermove", "onpointerleave"];

/** @typedef {Record<string, string | number | boolean | undefined | ((event: never) => unknown)>} Attributes */

/** An absent child becomes an empty text, so that its siblings keep their positions.
 * @param {Child} child @returns {(Drawn | string)[]} */
function flatten(child) {
  if (Array.isArray(child)) return child.flatMap(flatten);
  return [child && typeof child === "object" ? child : child === false ? "" : String(child ?? "")];
}

/** An element with a "data-key" keeps its identity among its siblings, wherever it moves.
 * @param {string} selector "tag.class.class" @param {Attributes} given @param {Child[]} children @returns {Drawn} */
export function h(selector, given = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  /** @type {Drawn} */
  const drawn = { tag, attributes: {}, handlers: {}, children: flatten(children) };
  if (classes.length > 0) drawn.attributes.class = classes.join(" ");
  // In HTML, a button without a type submits the form around it.
  if (tag === "button") drawn.attributes.type = "button";
  for (const [name, value] of Object.entries(given)) {
    if (typeof value === "function") {
      drawn.handlers[name] = (event) => {
        value(event);
        redraw();
      };
    } else if (value !== false && value !== undefined) {
      drawn.attributes[name] = value === true ? "" : String(value);
    }
  }
  return drawn;
}

/** @param {Element} element @param {Drawn} drawn */
function patch(element, { attributes, handlers, children }) {
  for (const name of element.getAttributeNames()) {
    if (!(name in attributes) && name !== "open") element.removeAttribute(name); // showModal() sets that
  }
  for (const [name, value] of Object.entries(attributes)) {
    // The content security policy allows inline styles only through the object model.
    if (name === "style") /** @type {HTMLElement} */ (element).style.cssText = value;
    else if (element.getAttribute(name) !== value) element.setAttribute(name, value);
  }
  for (const name of HANDLERS) Reflect.set(element, name, handlers[name] ?? null);
  arrange(element, nodesFor([...element.childNodes], children));
  return element;
}

/** @param {Drawn} drawn */
export const create = (drawn) => patch(SVG_TAGS.has(drawn.tag)
  ? document.createElementNS("http://www.w3.org/2000/svg", drawn.tag)
  : document.createElement(drawn.tag), drawn);

/** @param {ChildNode | undefined} node */
const keyOf = (node) => (node instanceof Element ? node.getAttribute("data-key") : null);

/** Reuses the node with a child's key, or for a child without one, the node in its position.
 * @param {ChildNode[]} old @param {Drawn["children"]} children @returns {ChildNode[]} */
function nodesFor(old, children) {
  const byKey = Map.groupBy(old.filter((node) => keyOf(node) !== null), keyOf);
  return children.map((child, i) => {
    const key = typeof child === "string" ? undefined : child.attributes["data-key"];
    const node = key !== undefined ? byKey.get(key)?.shift() : keyOf(old[i]) === null ? old[i] : undefined;
    if (typeof child === "string") return node instanceof Text && node.data === child ? node : new Text(child);
    return node instanceof Element && node.localName === child.tag ? patch(node, child) : create(child);
  });
}

/** A node that is moved loses the focus, so the others move around that one. @param {Element} parent @param {ChildNode[]} wanted */
function arrange(parent, wanted) {
  const kept = new Set(wanted);
  for (const node of [...parent.childNodes]) if (!kept.has(node)) node.remove();
  let next = parent.firstChild;
  for (const node of wanted) {
    if (node === next || node.contains(document.activeElement)) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

/** @type {View} */
let root = () => null;
let scheduled = false;
/** A view's dialog opens when it appears. @type {HTMLDialogElement | null} */
let dialog = null;

export function redraw() {
  if (scheduled) return;
  scheduled = true;
  queueMicrotask(() => {
    scheduled = false;
    patch(document.body, h("body", {}, root()));
    const shown = document.querySelector("dialog");
    if (shown !== dialog) shown?.showModal();
    dialog = shown;
  });
}

/** @param {View} view */
export function mount(view) {
  root = view;
  redraw();
}

/** An event handler that passes on the value of an input. @param {(value: string) => unknown} use */
export const withValue = (use) => (/** @type {Event} */ event) => use(/** @type {HTMLInputElement} */ (event.target).value);

/** A submit handler that passes on the form's fields. @param {(fields: Record<string, string>) => unknown} use */
export const withFields = (use) => (/** @type {Event} */ event) => {
  event.preventDefault();
  const form = new FormData(/** @type {HTMLFormElement} */ (event.target));
  use(Object.fromEntries([...form].map(([name, value]) => [name, String(value)])));
};
