// The dialog around every change: its form, the equivalent command, and the outcome.
import { HttpError, homeNode, post, refresh, session } from "./api.js";
import { h, redraw } from "./dom.js";
import { capital } from "./format.js";
import { commandLine } from "./shell.js";
import { icon, notice } from "./widgets.js";

const TOAST_MS = 10000;
const WARNING_MS = 30000;

/** @typedef {object} Form
 * @property {string} title
 * @property {string} verb the label of the button that makes the change
 * @property {View} fields
 * @property {() => Change} change what the fields amount to
 * @property {(result: never) => Child} done Called after a success. A message keeps the dialog open.
 * @property {() => boolean} [ready] false disables the button
 * @property {() => string} [command] instead of the change's own command line
 * @property {boolean} [danger] */

/** A line must not end within an option's name. @param {string} command */
const unbrokenOptions = (command) => command.split(/(?<= )(--[a-z-]{1,20})/).map((part, i) => (i % 2 === 1 ? h("span", {}, part) : part));

class Dialog {
  /** @type {Child} */
  outcome = null;
  busy = false;
  /** @type {string | undefined} */
  copied;
  opener = document.activeElement;

  /** @param {Form} form */
  constructor(form) {
    this.form = form;
  }

  /** Sends the change once. A dialog that navigation has closed meanwhile reports in a toast. */
  async submit() {
    const change = this.form.change();
    this.busy = true;
    this.outcome = null;
    try {
      /** @type {{warnings?: string[]}} */
      const result = await post(change);
      const message = this.form.done(/** @type {never} */ (result));
      if (result.warnings) showToast([toast, result.warnings.map((text) => notice("warn", capital(text)))], WARNING_MS);
      if (message) this.outcome = notice("good", message);
      else if (dialog === this) closeDialog();
    } catch (error) {
      const denied = error instanceof HttpError && error.status === 403;
      this.outcome = notice("bad", [denied && h("strong", {}, "Not authorized. "), capital(/** @type {Error} */ (error).message)]);
    }
    if (dialog !== this && this.outcome) showToast(this.outcome);
    this.busy = false;
    redraw();
  }

  /** @param {string} command */
  async copy(command) {
    // Browsers have no clipboard API for plain HTTP beyond localhost.
    getSelection()?.selectAllChildren(/** @type {Element} */ (document.querySelector(".command pre")));
    if (!await navigator.clipboard?.writeText(command).then(() => true, () => false) && !document.execCommand("copy")) return;
    this.copied = command;
    redraw();
  }

  view() {
    const { form } = this;
    const command = form.command?.() ?? commandLine(form.change());
    const obstacle = obstacleNotice();
    const disabled = this.busy || Boolean(obstacle) || form.ready?.() === false;
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      if (!disabled) this.submit();
    };
    return h("dialog.card", { "aria-label": form.title, "data-key": form.title, onclose: () => dialog === this && closeDialog() },
      h("form", { onsubmit, autocomplete: "off" },
        h("h2", {}, form.title),
        obstacle,
        form.fields(),
        h("div.conclusion", {},
          h("section.command", { "aria-label": "Equivalent command" },
            h("header", {}, h("span", {}, "In a terminal, with your connection options"),
              h("button.plain-link", { onclick: () => this.copy(command) }, this.copied === command ? "Copied" : "Copy")),
            h("pre", {}, unbrokenOptions(command))),
          this.outcome,
          h("footer", {},
            h("button.button", { disabled: this.busy, onclick: closeDialog }, "Close"),
            h(`button.button.${form.danger ? "danger" : "primary"}`, { type: "submit", disabled }, this.busy ? "Working…" : form.verb)))));
  }
}

/** @type {Dialog | undefined} */
let dialog;
/** @type {Child} */
let toast = null;
let toastTimer = 0;

/** Why this page cannot make changes now, if so. */
function obstacleNotice() {
  const home = homeNode();
  if (!home) {
    return notice("warn", ["This page sends changes only to the node that served it, which does not respond. ",
      !session.offline && h("a", { href: `${session.url}/${location.hash}` }, `Open the console of node ${session.node?.node_id}.`)]);
  }
  return !home.changes && notice("info", ["Changes from the console are off. To turn them on, set ",
    h("code", {}, "kvorum.http.changes.enable=true"), ` on node ${home.node_id} and restart it. You can run the command below instead.`]);
}

/** @param {Form} form */
export function openDialog(form) {
  dialog = new Dialog(form);
}

export function closeDialog() {
  const opener = dialog?.opener;
  dialog = undefined;
  redraw();
  queueMicrotask(() => opener instanceof HTMLElement && opener.focus());
}

/** @param {Child} content null removes it */
export function showToast(content, ms = TOAST_MS) {
  toast = content;
  clearTimeout(toastTimer);
  if (content) toastTimer = setTimeout(showToast, ms, null);
  redraw();
}

/** @param {Child} message */
export const announce = (message) => showToast(notice("good", message));

/** Ends a form whose result shows on the current page. @param {Child} message */
export function finish(message) {
  refresh();
  announce(message);
  return null;
}

export const overlays = () => [dialog?.view(), toast && h("div.toast", {}, toast)];

/** A button that opens a form. @param {string} symbol @param {string} label @param {() => Form} makeForm */
export const changeButton = (symbol, label, makeForm) =>
  h("button.button", { "aria-haspopup": "dialog", onclick: () => openDialog(makeForm()) }, icon(symbol), label);

/** The same in a table. @param {string} verb @param {string} subject for screen readers @param {() => Form} makeForm */
export const rowButton = (verb, subject, makeForm) =>
  h("button.button", { "aria-haspopup": "dialog", "aria-label": `${verb} ${subject}`, onclick: () => openDialog(makeForm()) }, verb);
