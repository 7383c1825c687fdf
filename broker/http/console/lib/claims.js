// What a token says. The page verifies no signature: the brokers do, and they alone decide about access.

/** Undefined unless the token is a JWT. @param {string | undefined} token @returns {Claims | undefined} */
export function claimsOf(token = "") {
  try {
    const bytes = atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"));
    return JSON.parse(new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0))));
  } catch {
    return undefined;
  }
}

/** Adds the issuer and audience to a refusal. A broker names them only if the signature is valid.
 * @param {string} refusal @param {Claims | undefined} claims */
export const withParties = (refusal, claims) => (!claims || refusal.includes("It has the issuer")
  ? refusal
  : `${refusal}. It has the issuer '${claims.iss ?? ""}' and the audience '${claims.aud ?? ""}'`);

/** As in the broker, the longest name that starts the path counts. @param {unknown} value @param {string} path @returns {unknown} */
function member(value, path) {
  const [found] = Object.entries(value ?? {}).filter(([name]) => `${path}.`.startsWith(`${name}.`)).sort(([a], [b]) => b.length - a.length);
  return found && (found[0] === path ? found[1] : member(found[1], path.slice(found[0].length + 1)));
}

/** A name for people, and the principals that ACLs can name. @param {Oidc} oidc @param {Claims} claims */
export function identityOf(oidc, claims) {
  const user = claims[oidc.user_claim] ?? claims[oidc.fallback_claim ?? ""];
  const roles = oidc.roles_claim ? [member(claims, oidc.roles_claim) ?? []].flat() : [];
  return {
    name: String(claims.name || claims.preferred_username || claims.email || user),
    principals: [`User:${user}`, ...roles.map((role) => `Role:${role}`)],
  };
}
