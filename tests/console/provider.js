// provider.js PORT CONSOLE_URL FILE: oidc-provider on loopback. It reads {seconds, refresh, roles: {user: claim}} from the file
// for each token. Its login form and error page replace the built-in ones, which load a font from the internet.
import { generateKeyPairSync } from "node:crypto";
import { readFileSync } from "node:fs";
import { argv } from "node:process";
import Provider from "oidc-provider";

const [port, origin, file] = argv.slice(2);
const RESOURCE = "urn:kafka";
const policy = () => JSON.parse(readFileSync(file, "utf8"));

const provider = new Provider(`http://localhost:${port}`, {
  clients: [{ client_id: "console", token_endpoint_auth_method: "none", redirect_uris: [`${origin}/`], grant_types: ["authorization_code", "refresh_token"] }],
  jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
  pkce: { required: () => true },
  clientBasedCORS: (_, from) => from === origin,
  findAccount: (_, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
  issueRefreshToken: () => policy().refresh,
  extraTokenClaims: (_, token) => ({ groups: policy().roles[token.accountId] }),
  ttl: { AccessToken: () => policy().seconds },
  renderError: (ctx, error) => { ctx.body = error; },
  features: {
    devInteractions: { enabled: false },
    resourceIndicators: {
      defaultResource: () => RESOURCE,
      useGrantedResource: () => true,
      getResourceServerInfo: () => ({ scope: "kafka", audience: "kafka", accessTokenFormat: "jwt" }),
    },
  },
});

async function admit(accountId) {
  if (!(accountId in policy().roles)) return { error: "access_denied", error_description: `${accountId} is unknown` };
  const grant = new provider.Grant({ accountId, clientId: "console" });
  grant.addOIDCScope("openid");
  grant.addResourceScope(RESOURCE, "kafka");
  return { login: { accountId }, consent: { grantId: await grant.save() } };
}

provider.use(async (ctx, next) => {
  if (!ctx.path.startsWith("/interaction/")) await next();
  else if (ctx.query.account) ctx.redirect(await provider.interactionResult(ctx.req, ctx.res, await admit(ctx.query.account)));
  else ctx.body = "<form><label>Account <input name=account></label></form>";
});
provider.listen(Number(port), "127.0.0.1");
