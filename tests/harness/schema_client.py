"""A connection that logs in, and helpers to look into responses."""
import scram
import wire
from schema_codec import APIS, versions

__all__ = ["APIS", "Client", "errors", "leaves", "versions"]


class Client(wire.Connection):
    def __init__(self, port, user=None, password=None, host="127.0.0.1", timeout=90, tls=None, mechanism="PLAIN"):
        """With a user, logs in by SASL PLAIN or SCRAM."""
        super().__init__(port, timeout, host, tls)
        if user:
            assert self.request("SaslHandshake", mechanism=mechanism)["error_code"] == 0
            if mechanism == "PLAIN":
                self.authenticate(f"\0{user}\0{password}")
            else:
                scram.log_in(self.authenticate, mechanism, user, password)

    def authenticate(self, text):
        response = self.request("SaslAuthenticate", auth_bytes=text)
        assert response["error_code"] == 0, response
        return bytes(response["auth_bytes"]).decode()


def leaves(value, name=""):
    """(field name, value) of everything in a response."""
    if isinstance(value, dict):
        return [leaf for key, item in value.items() for leaf in leaves(item, key)]
    if isinstance(value, list):
        return [leaf for item in value for leaf in leaves(item, name)]
    return [(name, value)]


def errors(response):
    return {value for name, value in leaves(response) if name.endswith("error_code") and value}
