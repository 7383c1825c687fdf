// The dialog around every change: its form, the equivalent command, and the outcome.
import { HttpError, homeNode, plan, post, refresh, session } from "./api.js";
import { cluster } from "./cluster.js";
import { h, redraw } from "./dom.js";
import { sentence } from "./format.js";
import { commandLine } from "./shell.js";
import { consentNotice, icon, isOld, notice } from "./widgets.js";

const TOAST_MS = 10000;
const WARNING_MS = 30000;
const DOUBLE_PRESS_MS = 1000;
/** The other changes are written to the cluster's metadata. */
const WITHOUT_QUORUM = /^(produce|group|client)\b/;

/** @typedef {object} Form
 * @property {string} title
 * @property {string} verb the label of the button that makes the change
 * @property {View} fields
 * @property {() => Change} change what the fields amount to
 * @property {(result: never) => string} done what a success has done
 * @property {(report: never) => string} [partly] the same for a change that was made in part
 * @property {(result: never) => string} [next] the address to go to after a success
 * @property {boolean} [repeats] the dialog stays open for another change
 * @property {(dryRun: never) => string[]} [risks] The button first asks for the change's dry run. It needs consent if this finds any in it.
 * @property {() => boolean} [ready] false disables the button
 * @property {() => string} [command] instead of the change's own command line
 * @property {boolean} [danger] */

/** A line must not end within an option's name. @param {string} command */
const unbrokenOptions = (command) => command.split(/(?<= )(--[a-z-]{1,20})/).map((part, i) => (i % 2 === 1 ? h("span", {}, part) : part));

/** @param {string[] | undefined} warnings */
const warningNotice = (warnings = []) => warnings.length > 0 && notice("warn", warnings.map((text) => h("p", {}, sentence(text))));

/** @param {Form} form @param {Error} error */
function failureNotices(form, error) {
  const { warnings, partial, errors = [error.message] } = error instanceof HttpError ? error.body : /** @type {Partial<Failure>} */ ({});
  const denied = error instanceof HttpError && error.status === 403;
  const heading = partial ? `Done only in part. ${form.partly?.(/** @type {never} */ (partial)) ?? ""} ` : denied && "Not authorized. ";
  return [notice("bad", [heading && h("strong", {}, heading), errors.map((text, i) => h(i === 0 ? "span" : "p", {}, sentence(text)))]), warningNotice(warnings)];
}

class Dialog {
  static count = 0;
  id = ++Dialog.count;
  /** @type {Child} */
  outcome = null;
  /** The outcome of a change whose own dialog has been closed. A toast would lie behind this one. @type {Child} */
  earlier = null;
  /** What the dry run has found for one change. @type {{of: string, risks: string[], accepted: boolean} | undefined} */
  checked;
  busy = false;
  /** The last change that was made, and when. */
  made = { of: "", at: 0 };
  /** The change has been made, and the dialog only stays open for its warnings. */
  finished = false;
  /** @type {string | undefined} */
  next;
  /** @type {string | undefined} */
  copied;
  opener = document.activeElement;

  /** @param {Form} form */
  constructor(form) {
    this.form = form;
  }

  /** Those of the fields as they are now. */
  risks() {
    return this.checked?.of === JSON.stringify(this.form.change()) ? this.checked : undefined;
  }

  /** Whether the change can be sent without a question. @param {Change} change */
  async isHarmless(change) {
    const { risks: find } = this.form;
    if (!find || this.risks()?.accepted) return true;
    const risks = await plan(change).then((dryRun) => find(/** @type {never} */ (dryRun)), (error) => {
      if (error instanceof HttpError && error.status < 500) throw error;
      return [`What this changes is unknown, because its dry run has failed: ${error.message}`];
    });
    this.checked = risks.length > 0 ? { of: JSON.stringify(change), risks, accepted: false } : undefined;
    return risks.length === 0;
  }

  /** @param {Change} change */
  async send(change) {
    const { form } = this;
    /** @type {{warnings?: string[]}} */
    const result = await post(change).finally(refresh);
    this.made = { of: JSON.stringify(change), at: performance.now() };
    const warnings = result.warnings?.filter((text) => !this.checked?.risks.includes(text)) ?? [];
    this.outcome = [notice("good", form.done(/** @type {never} */ (result))), warningNotice(warnings)];
    this.finished = !form.repeats;
    this.checked = undefined;
    this.next = form.next?.(/** @type {never} */ (result));
    if (dialog === this && this.finished && warnings.length === 0) this.close();
    return warnings.length === 0;
  }

  /** Sends the change at most once. If the dialog has been closed meanwhile, the outcome appears elsewhere. */
  async submit() {
    const change = this.form.change();
    let plain = false;
    this.busy = true;
    this.outcome = null;
    try {
      if (await this.isHarmless(change) && dialog === this) plain = await this.send(change);
    } catch (error) {
      this.outcome = failureNotices(this.form, /** @type {Error} */ (error));
      this.finished = error instanceof HttpError && Boolean(error.body.partial) && !this.form.repeats;
    }
    if (dialog !== this && this.outcome) report(this.outcome, plain ? TOAST_MS : WARNING_MS);
    this.busy = false;
    redraw();
  }

  close() {
    closeDialog();
    if (this.next !== undefined) location.hash = this.next;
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
    const obstacle = obstacleNotice() || quorumNotice(form.change());
    const checked = this.risks();
    const disabled = this.busy || Boolean(obstacle) || form.ready?.() === false || checked?.accepted === false;
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      if (!disabled && !this.finished) this.submit();
    };
    // The first click of a double click may have made the change already, or opened this dialog. A key has no count of clicks.
    const justMade = () => this.made.of === JSON.stringify(form.change()) && performance.now() - this.made.at < DOUBLE_PRESS_MS;
    const onclick = (/** @type {MouseEvent} */ event) => (event.detail > 1 || (event.detail === 0 && justMade())) && event.preventDefault();
    const onkeydown = (/** @type {KeyboardEvent} */ event) =>
      event.repeat && event.key === "Enter" && !(event.target instanceof HTMLTextAreaElement) && event.preventDefault();
    return h("dialog.card", { "aria-label": form.title, "data-key": this.id, onclose: () => dialog === this && this.close() },
      h("form", { onsubmit, onkeydown, autocomplete: "off" },
        h("h2", {}, form.title),
        h("div.dated", {}, this.earlier),
        obstacle,
        h("fieldset", { disabled: this.finished }, form.fields()),
        h("div.conclusion", {},
          h("section.command", { "aria-label": "Equivalent command" },
            h("header", {}, h("span", {}, "In a terminal, with your connection options"),
              h("button.plain-link", { onclick: () => this.copy(command) }, this.copied === command ? "Copied" : "Copy")),
            h("pre", {}, unbrokenOptions(command))),
          checked && consentNotice(checked.risks.map(sentence), checked.accepted, () => (checked.accepted = !checked.accepted), checked.of),
          h("div.dated", {}, this.outcome),
          h("footer", {},
            h("button.button", { disabled: this.busy, onclick: () => this.close() }, "Close"),
            !this.finished && h(`button.button.${form.danger ? "danger" : "primary"}`, { type: "submit", disabled, onclick }, this.busy ? "Working…" : form.verb)))));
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

/** @param {Change} change */
const quorumNotice = ({ command }) => !isOld(cluster.overview) && cluster.overview.data?.metadata_changes === false && !WITHOUT_QUORUM.test(command)
  && notice("bad", "The cluster has no quorum, so this change is not possible now. The overview says what to start.");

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

/** @param {Child} outcome @param {number} ms */
function report(outcome, ms) {
  if (dialog) dialog.earlier = outcome;
  else showToast(outcome, ms);
}

/** For a login that a change has ended: what the change has said must outlast its dialog. */
export function keepOutcome() {
  if (dialog?.outcome) showToast(dialog.outcome, WARNING_MS);
}

export const overlays = () => [dialog?.view(), toast && h("div.toast", {}, toast)];

/** A button that opens a form. @param {string} symbol @param {string} label @param {() => Form} makeForm */
export const changeButton = (symbol, label, makeForm) =>
  h("button.button", { "aria-haspopup": "dialog", onclick: () => openDialog(makeForm()) }, icon(symbol), label);

/** The same in a table. @param {string} verb @param {string} subject for screen readers @param {() => Form} makeForm */
export const rowButton = (verb, subject, makeForm) =>
  h("button.button", { "aria-haspopup": "dialog", "aria-label": `${verb} ${subject}`, onclick: () => openDialog(makeForm()) }, verb);
