"""The services of deploy/examples/nestjs, for its tests and for the benchmark."""
import contextlib
import http.client
import json

from needs import need, need_node
from programs import BUILD

NESTJS = BUILD / "examples/nestjs"
TOPICS = ("orders.price", "orders.price.reply", "orders.placed")


def build():
    """Compiles the example once for all tests. Packages and compiled files stay out of the source tree."""
    need_node()
    need("""use_node; source=deploy/examples/nestjs out=$BUILD/examples/nestjs; npm_packages $source "$out"
            rm -rf "$out/src" "$out/dist"; cp -r $source/{src,*.json,*.js} "$out"; cd "$out"; npm run --silent build >&2""")


def post(port, order):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=180)) as connection:
        connection.request("POST", "/orders", json.dumps(order), {"content-type": "application/json"})
        response = connection.getresponse()
        return response.status, response.read().decode()
