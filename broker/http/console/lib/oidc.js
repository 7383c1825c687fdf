// Single sign-on by the authorization code flow with PKCE (RFC 7636). It runs in the page, so nodes have no sessions.
// They only add the client secret, if there is one. Tokens stay in memory, and the brokers verify them.
import { session } from "./api.js";
import { claimsOf, identityOf, withParties } from "./claims.js";

const TIMEOUT_MS = 10000;
const NODE_TIMEOUT_MS = 20000;
const RETRY_MS = 2000;
const ATTEMPT = "sign-on-attempt"; // in sessionStorage, while the tab is at the provider
const LAST = "sign-on"; // in localStorage: "succeeded" or "signed out"
const REDIRECT_URI = `${location.origin}/`;

class Refusal extends Error {
  /** @param {Record<string, string>} response */
  constructor({ error, error_description: description }) {
    super(`the identity provider refused the sign-in: ${description ? `${description} (${error})` : error}`);
  }
}

/** @param {Uint8Array} bytes */
const base64url = (bytes) => btoa(String.fromCharCode(...bytes)).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));
/** @param {Oidc} oidc @param {string} name */
const hasScope = (oidc, name) => oidc.scope.split(" ").includes(name);

/** @param {string} url @param {Record<string, string>} [form] */
async function callProvider(url, form) {
  const post = form && { method: "POST", body: new URLSearchParams(form) };
  const response = await fetch(url, { ...post, credentials: "omit", cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS) }).catch((cause) => {
    // A page cannot tell these causes from an untrusted certificate, or from the 404 of a misspelled issuer.
    throw new Error(`the identity provider at ${new URL(url).origin} does not respond, or does not allow requests from ${location.origin}. `
      + `Check that this browser can open ${url}`, { cause });
  });
  const body = await response.json().catch(() => null);
  if (body?.error && [400, 401, 403].includes(response.status)) throw new Refusal(body);
  if (!response.ok || !body) throw new Error(`the identity provider sent an unusable response to ${url} (status ${response.status})`);
  return body;
}

/** @param {string} issuer */
async function discover(issuer) {
  const found = await callProvider(`${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`);
  const scheme = issuer.startsWith("https:") ? /^https:\/\// : /^https?:\/\//;
  if (found.issuer !== issuer) throw new Error(`the identity provider calls itself ${found.issuer}, but sasl.oauthbearer.expected.issuer is ${issuer}`);
  if (!scheme.test(found.authorization_endpoint) || !scheme.test(found.token_endpoint)) {
    throw new Error("the identity provider names no secure authorization and token endpoints");
  }
  return found;
}

/** Any node can redeem a grant, so renewals outlive the one that served the page. @param {Record<string, string>} grant */
async function callNode(grant) {
  const response = await fetch(`${session.url}/api/v1/token`,
    { method: "POST", body: new URLSearchParams(grant), credentials: "omit", signal: AbortSignal.timeout(NODE_TIMEOUT_MS) });
  const body = await response.json();
  if (!response.ok) throw response.status === 400 ? new Refusal(body) : new Error(body.error);
  return body;
}

/** OpenID Connect Core, 3.1.3.7 and 12.2: a renewed token may omit the nonce.
 * @param {Oidc} oidc @param {Claims} claims @param {string | undefined} nonce @param {boolean} renewed */
function checkIdToken(oidc, claims, nonce, renewed) {
  if (![claims.aud].flat().includes(oidc.client_id) || (claims.azp ?? oidc.client_id) !== oidc.client_id) {
    throw new Error(withParties(`the ID token is for another client than ${oidc.client_id}`, claims));
  }
  if (!renewed && claims.nonce !== nonce) throw new Error("the ID token belongs to another sign-in: its nonce is wrong. Sign in again");
}

/** The token for the brokers. @param {Oidc} oidc @param {Record<string, string>} tokens */
function chooseToken(oidc, tokens) {
  const token = tokens[oidc.token ?? "access_token"];
  const claims = claimsOf(token);
  if (claims) return { token, claims };
  throw new Error(oidc.token === "id_token"
    ? "the identity provider sent no ID token, or an encrypted one"
    : "the identity provider's access token is not a JWT. Set kvorum.http.oidc.token=id, or make the provider issue JWTs for this client");
}

/** Requests drive the renewal, because timers stop while a computer sleeps.
 * @param {Oidc} oidc @param {{endpoint: string, nonce?: string}} attempt @param {Record<string, string>} firstGrant
 * @returns {Promise<{user: Login, renewable: boolean}>} */
async function redeem(oidc, { endpoint, nonce }, firstGrant) {
  const user = { name: "", authorization: "", mechanism: "OAUTHBEARER", renew };
  let refreshToken = "";
  let renewAt = 0;
  let waitAt = 0; // from then on, requests wait for the renewal
  let expiresAt = 0;
  /** A provider may accept a refresh token only once. @type {Promise<void> | undefined} */
  let renewal;

  /** @param {Record<string, string>} grant */
  async function obtain(grant) {
    const began = Date.now();
    const tokens = await (oidc.confidential ? callNode(grant) : callProvider(endpoint, { ...grant, client_id: oidc.client_id }));
    const nextRefreshToken = tokens.refresh_token ?? refreshToken;
    refreshToken = ""; // an unusable response ends the renewals
    const { token, claims } = chooseToken(oidc, tokens);
    const idClaims = claimsOf(tokens.id_token);
    if (idClaims) checkIdToken(oidc, idClaims, nonce, grant !== firstGrant);
    // expires_in is about the access token.
    const lifetimeMs = 1000 * ((oidc.token !== "id_token" && tokens.expires_in) || claims.exp - (claims.iat ?? began / 1000));
    Object.assign(user, identityOf(oidc, claims), { authorization: `Bearer ${token}` });
    refreshToken = nextRefreshToken;
    renewAt = began + 0.5 * lifetimeMs;
    waitAt = began + 0.8 * lifetimeMs;
    expiresAt = began + lifetimeMs;
  }

  async function renew() {
    if (refreshToken && Date.now() >= renewAt) {
      renewal ??= obtain({ grant_type: "refresh_token", refresh_token: refreshToken }).catch((error) => {
        if (error instanceof Refusal) refreshToken = "";
        renewAt = Date.now() + RETRY_MS;
        waitAt = expiresAt;
      }).finally(() => (renewal = undefined));
    }
    if (Date.now() >= waitAt) await renewal;
  }

  await obtain(firstGrant);
  return { user, renewable: refreshToken !== "" };
}

/** Leaves the page for the provider. @param {Oidc} oidc */
export async function beginSignOn(oidc, consent = false) {
  if (!isSecureContext) throw new Error("single sign-on needs HTTPS or localhost");
  const provider = await discover(oidc.issuer);
  const nonce = hasScope(oidc, "openid") ? random() : undefined; // strict providers refuse it otherwise
  const attempt = { state: random(), verifier: random(), nonce, consent, route: location.hash, endpoint: provider.token_endpoint };
  const challenge = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(attempt.verifier));
  const url = new URL(provider.authorization_endpoint);
  new URLSearchParams(oidc.parameters ?? "").forEach((value, name) => url.searchParams.append(name, value));
  Object.entries({
    response_type: "code", client_id: oidc.client_id, redirect_uri: REDIRECT_URI, scope: oidc.scope, state: attempt.state,
    code_challenge: base64url(new Uint8Array(challenge)), code_challenge_method: "S256", ...(nonce && { nonce }),
  }).forEach(([name, value]) => url.searchParams.set(name, value));
  if (consent) url.searchParams.set("prompt", "consent");
  // The provider's own session would let the next person at this browser in. Google has select_account in place of login.
  if (localStorage.getItem(LAST) !== "signed out") localStorage.removeItem(LAST);
  else if (!url.searchParams.get("prompt")?.includes("select_account")) url.searchParams.set("prompt", "login");
  sessionStorage.setItem(ATTEMPT, JSON.stringify(attempt));
  location.assign(url);
}

export const isBackFromProvider = () => ["code", "error"].some((name) => new URLSearchParams(location.search).has(name));

/** Also restores the route at which the sign-on began. Undefined if the page leaves for the provider again. @param {Oidc} oidc */
export async function finishSignOn(oidc) {
  const response = Object.fromEntries(new URLSearchParams(location.search));
  const attempt = JSON.parse(sessionStorage.getItem(ATTEMPT) ?? "null");
  sessionStorage.removeItem(ATTEMPT);
  history.replaceState(null, "", `/${attempt?.route ?? ""}`);
  if (!attempt || response.state !== attempt.state || (response.iss ?? oidc.issuer) !== oidc.issuer) {
    throw new Error("this sign-in was not started in this tab: its state or issuer is wrong. Sign in again");
  }
  if (response.error) throw new Refusal(response);
  const { user, renewable } = await redeem(oidc, attempt,
    { grant_type: "authorization_code", code: response.code, code_verifier: attempt.verifier, redirect_uri: REDIRECT_URI });
  localStorage.setItem(LAST, "succeeded");
  if (renewable || attempt.consent || !hasScope(oidc, "offline_access")) return user;
  // A strict provider ignores offline_access without prompt=consent (OpenID Connect Core, 11). Others do not get that prompt,
  // because it costs a dialog at each reload, and at Entra ID may need an administrator.
  await beginSignOn(oidc, true);
  return undefined;
}

/** Whether a new page goes to the provider without a click. Back must be able to leave the provider. @param {boolean} onlyTokens */
export function signsOnAtOnce(onlyTokens) {
  const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
  const last = localStorage.getItem(LAST);
  return last === "succeeded" || (onlyTokens && last === null && navigation?.type !== "back_forward");
}

export const rememberSignOut = () => localStorage.setItem(LAST, "signed out");
