"""The client's side of a SCRAM login."""
import base64
import hashlib
import hmac


def log_in(step, mechanism, user, password):
    """step(text) sends one message and returns the reply."""
    digest = "sha" + mechanism[-3:]
    first = f"n={user.replace('=', '=3D').replace(',', '=2C')},r=nonce"
    challenge = step("n,," + first)
    fields = dict(field.split("=", 1) for field in challenge.split(","))
    salted = hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
    key = hmac.digest(salted, b"Client Key", digest)
    final = f"c=biws,r={fields['r']}"
    transcript = f"{first},{challenge},{final}".encode()
    proof = bytes(a ^ b for a, b in zip(key, hmac.digest(hashlib.new(digest, key).digest(), transcript, digest), strict=True))
    signature = hmac.digest(hmac.digest(salted, b"Server Key", digest), transcript, digest)
    assert step(f"{final},p={base64.b64encode(proof).decode()}") == "v=" + base64.b64encode(signature).decode()
