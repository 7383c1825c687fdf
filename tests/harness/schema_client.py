"""A connection that logs in, and helpers to look into responses."""
import wire
from schema_codec import APIS, versions

__all__ = ["APIS", "Client", "errors", "leaves", "versions"]


class Client(wire.Connection):
    def __init__(self, port, user=None, password=None, host="127.0.0.1", timeout=90, tls=None):
        """With a user, logs in by SASL PLAIN."""
        super().__init__(port, timeout, host, tls)
        if user:
            assert self.request("SaslHandshake", mechanism="PLAIN")["error_code"] == 0
            assert self.request("SaslAuthenticate", auth_bytes=f"\0{user}\0{password}")["error_code"] == 0


def leaves(value, name=""):
    """(field name, value) of everything in a response."""
    if isinstance(value, dict):
        return [leaf for key, item in value.items() for leaf in leaves(item, key)]
    if isinstance(value, list):
        return [leaf for item in value for leaf in leaves(item, name)]
    return [(name, value)]


def errors(response):
    return {value for name, value in leaves(response) if name.endswith("error_code") and value}
