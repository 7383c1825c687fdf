// Requests to the cluster. The page reads from one node, and moves to another when that one fails.
// Changes only ever go to the node that served the page.
import { redraw } from "./dom.js";

const PATIENCE_MS = 1000; // before the other nodes are asked too
const PROBE_TIMEOUT_MS = 3000;
const QUERY_TIMEOUT_MS = 20000;
const CHANGE_TIMEOUT_MS = 30000;
const CHANGE_BYTES_MAX = 64 * 1024;

export class HttpError extends Error {
  /** @param {number} status @param {Failure} body */
  constructor(status, body) {
    super(body.error);
    this.status = status;
    this.body = body;
  }
}

export const session = {
  url: location.origin,
  /** @type {ServingNode | undefined} */
  node: undefined,
  /** The node that served the page until it failed. @type {number | undefined} */
  lostNode: undefined,
  offline: false,
  /** Kept only in memory. @type {Login | undefined} */
  user: undefined,
};

/** By node id. @type {Map<number, string>} */
const urls = new Map();
let nodeChange = new AbortController();
/** @type {ServingNode | undefined} */
let home;
const refreshes = new EventTarget();

/** The ids and URLs of the other nodes that this page has heard of. */
export const otherConsoles = () => [...urls].filter(([, url]) => url !== location.origin).sort(([a], [b]) => a - b);

/** The node that served the page, while it responds. */
export const homeNode = () => home;

/** @param {string} url @param {AbortSignal} signal @param {Record<string, string>} headers @param {RequestInit} more */
async function fetchJson(url, signal, headers = {}, more = {}) {
  const response = await fetch(url, { signal, headers, credentials: "omit", ...more });
  const body = await response.json();
  if (!response.ok) throw new HttpError(response.status, body);
  return body;
}

/** @param {number} ms */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** @param {string} url @returns {Promise<{url: string, node: ServingNode}>} */
const probe = async (url) => ({ url, node: await fetchJson(`${url}/api/v1/node`, AbortSignal.timeout(PROBE_TIMEOUT_MS)) });

/** Stay with the current node if it responds promptly. Otherwise take the first that responds. */
export async function findNode() {
  const began = session.url;
  const current = probe(session.url);
  (session.url === location.origin ? current : probe(location.origin)).then(({ node }) => (home = node), () => (home = undefined));
  const others = [...new Set([location.origin, ...urls.values()])].filter((url) => url !== session.url);
  const found = await Promise.race([current.catch(() => undefined), sleep(PATIENCE_MS).then(() => undefined)])
    ?? await Promise.any([current, ...others.map(probe)]).catch(() => undefined);
  if (session.url !== began) return; // another call has moved on meanwhile
  session.offline = !found;
  if (!found) return;
  const previous = session.node?.node_id;
  Object.assign(session, found);
  for (const peer of found.node.peers) urls.set(peer.node_id, peer.url);
  if (previous !== undefined && previous !== found.node.node_id) {
    session.lostNode = previous;
    nodeChange.abort();
    nodeChange = new AbortController();
  }
}

/** HTTP Basic cannot carry a name with a colon. @param {Login | undefined} user @returns {Record<string, string>} */
export const loginParams = (user) => (user ? { mechanism: user.mechanism, ...(user.basicName && { login_name: user.basicName }) } : {});

/** @template T @param {string} path @param {Record<string, string>} params @returns {Promise<T>} */
export async function get(path, params = {}, user = session.user) {
  await user?.renew?.();
  const { url } = session;
  const query = new URLSearchParams({ ...params, ...loginParams(user) });
  const signal = AbortSignal.any([nodeChange.signal, AbortSignal.timeout(QUERY_TIMEOUT_MS)]);
  try {
    return await fetchJson(`${url}/api/v1/${path}?${query}`, signal, user && { Authorization: user.authorization });
  } catch (error) {
    if (error instanceof HttpError) {
      if (error.status === 401 && user === session.user) dispatchEvent(new CustomEvent("signout", { detail: error.message }));
      throw error;
    }
    await findNode();
    if (session.url === url) throw new Error("the node did not respond", { cause: error });
    return get(path, params, user);
  }
}

/** The outcome of one attempt. @template T @param {Promise<T>} loading */
export function resourceOf(loading) {
  /** @type {Resource<T>} */
  const resource = {};
  loading.then((data) => (resource.data = data), (error) => (resource.error = error)).finally(redraw);
  return resource;
}

/** What a change would do: its command's dry run. It is sent in the URL, so it must have no secret.
 * @template T @param {Change} change @returns {Promise<T>} */
export const plan = (change) => get("plan", { change: JSON.stringify(change) });

/** Sends a change once. Its id lets the node refuse a copy that the browser sends by itself.
 * @template T @param {Change} change @returns {Promise<T>} */
export async function post(change) {
  const { user } = session;
  await user?.renew?.();
  const body = new TextEncoder().encode(JSON.stringify({ ...change, id: crypto.getRandomValues(new Uint32Array(4)).join("-") }));
  const headers = { "Content-Type": "application/json", "Kvorum-Change": "1", ...(user && { Authorization: user.authorization }) };
  if (body.length > CHANGE_BYTES_MAX) throw new Error("the console sends at most 64 KiB. Use the admin command");
  try {
    return await fetchJson(`/api/v1/change?${new URLSearchParams(loginParams(user))}`,
      AbortSignal.timeout(CHANGE_TIMEOUT_MS), headers, { method: "POST", body });
  } catch (error) {
    if (error instanceof HttpError) throw error;
    throw new Error("the node did not respond, so the change may or may not have been made. Check before you try again", { cause: error });
  }
}

/** End the pause of every poll. */
export const refresh = () => refreshes.dispatchEvent(new Event("refresh"));

/** @param {number} ms */
const pause = (ms) => new Promise((resolve) => {
  const end = () => {
    refreshes.removeEventListener("refresh", end);
    resolve(undefined);
  };
  refreshes.addEventListener("refresh", end);
  setTimeout(end, ms);
});

/** Load again and again while the tab is visible. A failure keeps the last data, unless it is a refusal.
 * @template T @param {AbortSignal} signal @param {() => Promise<T>} load
 * @param {(tookMs: number) => number} pauseMs by default, expensive queries run less often */
export function poll(signal, load, pauseMs = (tookMs) => Math.min(10000, Math.max(2000, 10 * tookMs))) {
  /** @type {Resource<T>} */
  const resource = {};
  (async () => {
    while (!signal.aborted) {
      const began = performance.now();
      let refused = false;
      try {
        resource.data = await load();
        resource.error = undefined;
        resource.at = Date.now();
      } catch (error) {
        resource.error = /** @type {Error} */ (error);
        refused = error instanceof HttpError && error.status < 500;
        if (refused) resource.data = undefined;
      }
      redraw();
      await pause(refused ? 10000 : pauseMs(performance.now() - began));
      while (document.hidden) await sleep(200);
    }
  })();
  return resource;
}

/** Tries until it succeeds. @template T @param {AbortSignal} signal @param {() => Promise<T>} load */
export function once(signal, load) {
  const done = new AbortController();
  return poll(AbortSignal.any([signal, done.signal]), async () => {
    const data = await load();
    done.abort();
    return data;
  });
}
