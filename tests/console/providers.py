"""Mocks of identity providers on loopback. Alice is always signed in at them.

https://HOST/PATH is served as http://127.0.0.1:PORT/HOST/PATH. Each subclass has what sets its provider apart."""
import base64
import hashlib
import json
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote_plus, urlencode

from oauth import Signer, encode

CLIENT, SECRET, EMAIL = "CLIENT_ID", "hush-hush+/:&%", "alice@example.com"


class Handler(BaseHTTPRequestHandler):
    def respond(self, status, body, **headers):
        self.send_response(status)
        for name, value in {"Access-Control-Allow-Origin": "*", **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self):
        mock = self.server
        path, _, query = self.path[1:].partition("?")
        if path == mock.home.rstrip("/") + "/.well-known/openid-configuration":
            self.respond(200, {"issuer": mock.issuer, "authorization_endpoint": mock.base + "authorize", "token_endpoint": mock.base + "token",
                               "token_endpoint_auth_methods_supported": mock.methods})
        elif path == mock.keys:
            self.respond(200, {"keys": [mock.signer.jwk()]})
        elif path == "authorize":
            asked = dict(parse_qsl(query))
            self.respond(302, {}, Location=asked["redirect_uri"] + "?" + urlencode(mock.authorize(asked) | {"state": asked["state"]}))
        else:
            self.respond(404, {})

    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        client = [form.get("client_id"), form.get("client_secret")]
        if "Authorization" in self.headers and "client_secret_basic" in self.server.methods:
            client = [unquote_plus(part) for part in base64.b64decode(self.headers["Authorization"].split()[1]).decode().split(":")]
        self.server.forms.append(form)
        if client == [CLIENT, self.server.secret]:
            self.respond(*self.server.redeem(form))
        else:
            self.respond(401, {"error": "invalid_client", "error_description": f"unknown: {client}"})

    def log_message(self, *_):
        pass


class Mock(ThreadingHTTPServer):
    secret, subject, principals = None, "00u1", (f"User:{EMAIL}", "Role:shop")
    methods, prompts = ("client_secret_basic", "client_secret_post"), ("login", "consent")

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.base = f"http://127.0.0.1:{self.server_port}/"
        self.issuer, self.signer = self.base + self.home, Signer()
        self.codes, self.refresh_tokens, self.forms, self.requests, self.faults = {}, {}, [], [], {}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def token(self, **claims):
        return self.signer.token(**{"sub": self.subject, "iss": self.issuer, "aud": CLIENT, "seconds": 3600} | claims)

    def authorize(self, asked):
        self.requests.append(asked)
        if asked["client_id"] != CLIENT or not set(asked.get("prompt", "").split()) <= set(self.prompts):
            return {"error": "invalid_request"}
        self.codes[code := uuid.uuid4().hex] = asked
        return {"code": code}

    def redeem(self, form):
        first = form["grant_type"] == "authorization_code"
        asked = self.codes.pop(form["code"], None) if first else self.refresh_tokens.pop(form["refresh_token"], None)
        challenge = encode(hashlib.sha256(form.get("code_verifier", "").encode()).digest())
        if not asked or (first and (challenge, form["redirect_uri"]) != (asked["code_challenge"], asked["redirect_uri"])):
            return 400, {"error": "invalid_grant"}
        claims = {"nonce": asked.get("nonce")} if first else {}
        for scope in asked["scope"].split():
            claims |= self.scopes().get(scope, {})
        tokens = {"access_token": self.access_token(asked), "id_token": self.token(**claims | self.faults), "expires_in": 3600}
        if self.renews(asked):
            tokens["refresh_token"] = uuid.uuid4().hex
            self.refresh_tokens[tokens["refresh_token"]] = asked
        return 200, tokens

    def scopes(self):
        """The claims that each adds to the ID token."""
        return {"profile": {"name": "Alice Doe", "preferred_username": EMAIL}, "groups": {"groups": ["shop"]}}

    def renews(self, asked):
        return "offline_access" in asked["scope"].split()


class Keycloak(Mock):
    title, home, keys = "Keycloak", "id.example.com/realms/main", "id.example.com/realms/main/protocol/openid-connect/certs"
    subject = "5b1f0c52-7d3e-4a49-9a55-0d6f4c1e8b27"
    principals = f"User:{subject}", "Role:shop"

    def access_token(self, _):
        return self.token(aud=["kafka", "account"], azp=CLIENT, preferred_username=EMAIL, realm_access={"roles": ["shop"]})

    def renews(self, _):
        return True


class Dex(Mock):
    title, home, keys = "Dex", "dex.example.com", "dex.example.com/keys"
    subject = "CiQwOGE4Njg0Yi1kYjg4LTRiNzMtOTBhOS0zY2QxNjYxZjU0NjYSBWxvY2Fs"
    principals = f"User:{subject}", "Role:shop"

    def access_token(self, _):
        return self.token()


class Google(Mock):
    title, home, keys = "Google", "accounts.google.com", "www.googleapis.com/oauth2/v3/certs"
    secret, prompts, principals = SECRET, ("consent", "select_account"), (f"User:{EMAIL}",)

    def access_token(self, _):
        return "ya29.opaque"

    def scopes(self):
        return {"openid": {"azp": CLIENT}, "profile": {"name": "Alice Doe"}, "email": {"email": EMAIL, "email_verified": True}}

    def renews(self, asked):
        return asked.get("access_type") == "offline" and "consent" in asked.get("prompt", "")


class Okta(Mock):
    """The org authorization server. An ID token that comes with an access token has the user's names, but no groups."""
    title, home, keys = "Okta without a custom authorization server", "example.okta.com", "example.okta.com/oauth2/v1/keys"
    principals = (f"User:{EMAIL}",)

    def scopes(self):
        return {"profile": super().scopes()["profile"]}

    def access_token(self, _):
        return self.token(aud=self.issuer, header={"kid": "unpublished"})


class OktaCustom(Mock):
    title, home, keys = "Okta", "example.okta.com/oauth2/default", "example.okta.com/oauth2/default/v1/keys"

    def access_token(self, _):
        return self.token(sub=EMAIL, aud="api://default", groups=["shop"])


class Strict(OktaCustom):
    """A provider that follows section 11 of OpenID Connect Core to the letter: a refresh token needs prompt=consent."""

    def renews(self, asked):
        return super().renews(asked) and asked.get("prompt") == "consent"


class Auth0(Mock):
    title, home, keys = "Auth0", "example.auth0.com/", "example.auth0.com/.well-known/jwks.json"
    subject, principals = "auth0|1", ("User:auth0|1", "Role:shop")

    def access_token(self, asked):
        if "audience" not in asked:
            return "header..iv.encrypted.tag"
        return self.token(aud=[asked["audience"], self.issuer + "userinfo"], azp=CLIENT, permissions=["shop"])


class Entra(Mock):
    """A tenant whose users may not consent. Only Microsoft Graph can verify the access token."""
    title, home, keys = "Entra ID", "login.microsoftonline.com/TENANT_ID/v2.0", "login.microsoftonline.com/TENANT_ID/discovery/v2.0/keys"
    prompts, graph = ("login",), "00000003-0000-0000-c000-000000000000"

    def access_token(self, _):
        return Signer().token(iss=self.base + "sts.windows.net/TENANT_ID/", aud=self.graph, header={"kid": self.signer.id})

    def scopes(self):
        return super().scopes() | {"openid": {"roles": ["shop"]}}
