// The frame around the pages: navigation, theme, keyboard and the state of the connection. Every module
// loads at the start, because the node that served them may be gone later.
import { deleteGroupForm } from "./forms/group.js";
import { recordForm } from "./forms/record.js";
import { resetForm } from "./forms/reset.js";
import { addPartitionsForm, createTopicForm, deleteTopicForm } from "./forms/topic.js";
import { findNode, get, once, otherConsoles, poll, session } from "./lib/api.js";
import { changeButton, closeDialog, keepOutcome, overlays, showToast } from "./lib/change.js";
import { cluster, watchCluster } from "./lib/cluster.js";
import { h, mount } from "./lib/dom.js";
import { capital } from "./lib/format.js";
import { badge, brand, icon, notice } from "./lib/widgets.js";
import { backupsPage } from "./pages/backups.js";
import { brokerPage, brokersPage } from "./pages/brokers.js";
import { clientsPage } from "./pages/clients.js";
import { withGroupConfigs } from "./pages/configs.js";
import { groupPage, groupsPage } from "./pages/groups.js";
import { endLogin, loginPage } from "./pages/login.js";
import { mirrorPage, mirrorsPage } from "./pages/mirrors.js";
import { overviewPage, VERDICT_TONES } from "./pages/overview.js";
import { quorumPage } from "./pages/quorum.js";
import { schemasPage, subjectPage } from "./pages/schemas.js";
import { securityPage } from "./pages/security.js";
import { topicPage } from "./pages/topic.js";
import { topicsPage } from "./pages/topics.js";
import { transactionPage, transactionsPage } from "./pages/transactions.js";

/** @param {string | null} name */
const topicActions = (name) => (name === null
  ? changeButton("add", "Create topic", createTopicForm)
  : [changeButton("add", "Produce record", () => recordForm(name)), changeButton("add", "Add partitions", () => addPartitionsForm(name)),
    changeButton("remove", "Delete topic", () => deleteTopicForm(name))]);

/** @param {string | null} name */
const groupActions = (name) => name !== null
  && [changeButton("reset", "Reset offsets", () => resetForm(name)), changeButton("remove", "Delete group", () => deleteGroupForm(name))];

/** @type {{id: string, page: Page, detail?: Page, actions?: (name: string | null) => Child}[]} */
const SECTIONS = [
  { id: "overview", page: overviewPage },
  { id: "topics", page: topicsPage, detail: topicPage, actions: topicActions },
  { id: "groups", page: groupsPage, detail: withGroupConfigs(groupPage), actions: groupActions },
  { id: "transactions", page: transactionsPage, detail: transactionPage },
  { id: "quorum", page: quorumPage },
  { id: "mirrors", page: mirrorsPage, detail: mirrorPage },
  { id: "backups", page: backupsPage },
  { id: "brokers", page: brokersPage, detail: brokerPage },
  { id: "security", page: securityPage },
  { id: "schemas", page: schemasPage, detail: subjectPage },
  { id: "clients", page: clientsPage },
];
const SECTION_KEYS = [..."1234567890c"];

let visit = new AbortController();
/** Lasts while a user is signed in. @type {AbortController | undefined} */
let watching;

function toggleTheme() {
  const { dataset } = document.documentElement;
  const dark = dataset.theme ? dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  dataset.theme = dark ? "light" : "dark";
  localStorage.setItem("theme", dataset.theme);
}

/** @param {Event} event a click, or a broker's refusal */
function signOut(event) {
  endLogin(event instanceof CustomEvent ? event.detail : undefined);
  watching?.abort();
  watching = undefined;
  if (event instanceof CustomEvent) keepOutcome();
  else showToast(null);
  closeDialog();
  navigate();
}

/** @param {Login} user */
const account = ({ name, principals = [] }) => [
  h("p.identity", {}, h("strong", {}, name), principals.map((principal) => h("code", {}, principal))),
  h("button.button", { onclick: signOut, "aria-label": `Sign out ${name}` }, "Sign out"),
];

/** @param {string} current */
const sidebar = (current) => h("aside", {},
  brand(),
  h("nav", { "aria-label": "Sections" }, SECTIONS.map(({ id }, i) =>
    h("a", { href: `#/${id}`, "aria-current": id === current && "page", "aria-keyshortcuts": SECTION_KEYS[i] },
      icon(id), capital(id), h("kbd", { "aria-hidden": "true" }, SECTION_KEYS[i])))),
  h("div.account", {},
    cluster.overview.data?.cluster_id && h("p", {}, "Cluster", h("code", {}, cluster.overview.data.cluster_id)),
    session.user && account(session.user),
    h("button.button", { onclick: toggleTheme }, icon("theme"), "Theme")));

function connection() {
  const { data, error } = cluster.overview;
  const lost = data?.node_list.find((node) => node.node_id === session.lostNode && !node.up);
  if (session.offline) return badge("bad", "Disconnected");
  return [
    h("span.source", { role: "status" }, lost ? `Lost node ${lost.node_id}, reading` : "Reading", ` from node ${session.node?.node_id}`),
    data && !error && badge(VERDICT_TONES[data.verdict], capital(data.verdict) + (data.metadata_changes ? "" : ": no quorum")),
  ];
}

/** A browser does not tell a page whether a node is down or has refused the page's origin. */
const offlineNotice = () => notice("bad", [
  h("p", {}, "No node responds to this page, which keeps trying."),
  otherConsoles().length > 0 && h("p", {}, "A node that has restarted may refuse this page although it runs. Open its own console: ",
    otherConsoles().map(([id, url], i) => [i > 0 && ", ", h("a", { href: `${url}/${location.hash}` }, `node ${id}`)])),
]);

/** The overview needs Describe on the cluster, and the list of topics does not. @param {AbortSignal} signal */
const landOnAllowedPage = (signal) => once(signal, () => get("overview").catch((error) => {
  if (error.status !== 403) throw error;
  if (!signal.aborted) location.replace("#/topics");
}));

function navigate() {
  visit.abort();
  visit = new AbortController();
  if (typeof session.node?.mechanisms === "string" && !session.user) {
    const login = loginPage(session.node.mechanisms, navigate);
    mount(() => [login(), overlays()]);
    return;
  }
  if (!watching) {
    watching = new AbortController();
    watchCluster(watching.signal);
    if (!location.hash.slice(2)) landOnAllowedPage(visit.signal);
  }
  const route = location.hash;
  const [path, query] = route.slice(2).split("?");
  const params = new URLSearchParams(query);
  const { id, page, detail, actions } = SECTIONS.find((section) => section.id === path) ?? SECTIONS[0];
  const name = detail ? params.get("name") : null;
  const view = (detail && name !== null ? detail : page)(visit.signal, params);
  document.title = `${name ?? capital(id)} · Kvorum`;
  mount(() => [
    sidebar(id),
    h("main", { "data-key": route, tabindex: -1 },
      h("header", {},
        h("h1", {}, name === null ? capital(id) : [h("a", { href: `#/${id}` }, capital(id)), h("bdi", {}, name)]),
        h("div", {}, connection()),
        h("div.actions", {}, actions?.(name))),
      session.offline && offlineNotice(),
      view()),
    overlays(),
  ]);
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog")) return;
  if (/** @type {Element} */ (event.target).matches("input, select")) return;
  const section = SECTIONS[SECTION_KEYS.indexOf(event.key)];
  if (section) location.hash = `#/${section.id}`;
  if (event.key === "t") toggleTheme();
  if (event.key === "/") {
    event.preventDefault();
    /** @type {HTMLElement | null} */ (document.querySelector("main input:not([type=checkbox])"))?.focus();
  }
}

addEventListener("keydown", onKey);
addEventListener("signout", signOut);
addEventListener("hashchange", () => {
  closeDialog();
  navigate();
  scrollTo(0, 0);
  queueMicrotask(() => document.querySelector("main")?.focus({ preventScroll: true }));
});
findNode().then(() => {
  navigate();
  poll(new AbortController().signal, findNode, () => 1000);
});
document.documentElement.dataset.theme = localStorage.getItem("theme") ?? "";
