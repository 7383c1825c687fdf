// Views build fresh elements, and redraw() patches the document to match, which keeps the focus, the
// selection and typed input. Strings only ever become text nodes.

const SVG_TAGS = new Set(["svg", "path", "rect"]);
const HANDLERS = ["onclick", "oninput", "onchange", "onsubmit", "onclose", "onpointermove", "onpointerleave"];

/** @typedef {Record<string, string | number | boolean | undefined | ((event: never) => unknown)>} Attributes */

/** @param {Element} element @param {string} name @param {string} value */
function setAttribute(element, name, value) {
  // The content security policy allows inline styles only through the object model.
  if (name === "style") /** @type {HTMLElement} */ (element).style.cssText = value;
  else element.setAttribute(name, value);
}

/** An absent child leaves an empty text node, so that its siblings keep their positions.
 * @param {Element} parent @param {Child} child */
function append(parent, child) {
  if (Array.isArray(child)) child.forEach((each) => append(parent, each));
  else if (child instanceof Node) parent.append(child);
  else parent.append(child === false ? "" : String(child ?? ""));
}

/** @param {string} selector "tag.class.class" @param {Attributes} attributes @param {Child[]} children */
export function h(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = SVG_TAGS.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  if (classes.length > 0) element.setAttribute("class", classes.join(" "));
  // In HTML, a button without a type submits the form around it.
  if (tag === "button") element.setAttribute("type", "button");
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") {
      Reflect.set(element, name, (/** @type {never} */ event) => {
        value(event);
        redraw();
      });
    } else if (value !== false && value !== undefined) {
      setAttribute(element, name, value === true ? "" : String(value));
    }
  }
  append(element, children);
  return element;
}

/** @param {ChildNode} old @param {ChildNode} fresh */
function patch(old, fresh) {
  if (!(old instanceof Element && fresh instanceof Element)) {
    if (!old.isEqualNode(fresh)) old.replaceWith(fresh);
    return;
  }
  if (old.tagName !== fresh.tagName || old.getAttribute("data-key") !== fresh.getAttribute("data-key")) {
    old.replaceWith(fresh);
    return;
  }
  if (old instanceof HTMLDialogElement) fresh.toggleAttribute("open", old.open);
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) setAttribute(old, name, value);
  for (const name of HANDLERS) Reflect.set(old, name, Reflect.get(fresh, name));
  const before = [...old.childNodes];
  const after = [...fresh.childNodes];
  after.forEach((child, i) => (i < before.length ? patch(before[i], child) : old.append(child)));
  before.slice(after.length).forEach((child) => child.remove());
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
