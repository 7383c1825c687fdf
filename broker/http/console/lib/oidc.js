// Single sign-on by the authorization code flow with PKCE (RFC 7636). It runs entirely in the page, so nodes have
// no sessions and no secret. Tokens stay in memory, and the brokers verify them like any client's.

const TIMEOUT_MS = 10000;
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

/** Unverified, so they serve only for the displayed name and the time to renew. @param {string} token */
function claimsOf(token) {
  try {
    const bytes = atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"));
    return JSON.parse(new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0))));
  } catch (cause) {
    throw new Error("the identity provider's access token is not a JWT. Configure it to issue JWTs for this client", { cause });
  }
}

/** Requests drive the renewal, because timers stop while a computer sleeps.
 * @param {Oidc} oidc @param {string} endpoint @param {Record<string, string>} firstGrant @returns {Promise<Login>} */
async function redeem(oidc, endpoint, firstGrant) {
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
    const tokens = await callProvider(endpoint, { ...grant, client_id: oidc.client_id });
    const claims = claimsOf(tokens.access_token);
    const lifetimeMs = 1000 * (tokens.expires_in ?? claims.exp - (claims.iat ?? began / 1000));
    user.name = String(claims[oidc.user_claim]);
    user.authorization = `Bearer ${tokens.access_token}`;
    refreshToken = tokens.refresh_token ?? refreshToken;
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
  return user;
}

/** Leaves the page for the provider. @param {Oidc} oidc */
export async function beginSignOn(oidc) {
  if (!isSecureContext) throw new Error("single sign-on needs HTTPS or localhost");
  const provider = await discover(oidc.issuer);
  const attempt = { state: random(), verifier: random(), route: location.hash, endpoint: provider.token_endpoint };
  const challenge = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(attempt.verifier));
  const url = new URL(provider.authorization_endpoint);
  Object.entries({
    response_type: "code", client_id: oidc.client_id, redirect_uri: REDIRECT_URI, scope: oidc.scope, state: attempt.state,
    code_challenge: base64url(new Uint8Array(challenge)), code_challenge_method: "S256",
  }).forEach(([name, value]) => url.searchParams.set(name, value));
  // The provider's own session would let the next person at this browser in.
  if (localStorage.getItem(LAST) === "signed out") url.searchParams.set("prompt", "login");
  else localStorage.removeItem(LAST);
  sessionStorage.setItem(ATTEMPT, JSON.stringify(attempt));
  location.assign(url);
}

export const isBackFromProvider = () => ["code", "error"].some((name) => new URLSearchParams(location.search).has(name));

/** Also restores the route at which the sign-on began. @param {Oidc} oidc */
export async function finishSignOn(oidc) {
  const response = Object.fromEntries(new URLSearchParams(location.search));
  const attempt = JSON.parse(sessionStorage.getItem(ATTEMPT) ?? "null");
  sessionStorage.removeItem(ATTEMPT);
  history.replaceState(null, "", `/${attempt?.route ?? ""}`);
  if (!attempt || response.state !== attempt.state || (response.iss ?? oidc.issuer) !== oidc.issuer) {
    throw new Error("this sign-in was not started in this tab: its state or issuer is wrong. Sign in again");
  }
  if (response.error) throw new Refusal(response);
  const user = await redeem(oidc, attempt.endpoint,
    { grant_type: "authorization_code", code: response.code, code_verifier: attempt.verifier, redirect_uri: REDIRECT_URI });
  localStorage.setItem(LAST, "succeeded");
  return user;
}

/** Whether a new page goes to the provider without a click. Back must be able to leave the provider. @param {boolean} onlyTokens */
export function signsOnAtOnce(onlyTokens) {
  const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
  const last = localStorage.getItem(LAST);
  return last === "succeeded" || (onlyTokens && last === null && navigation?.type !== "back_forward");
}

export const rememberSignOut = () => localStorage.setItem(LAST, "signed out");
