"""A client of the schema registry, and the ids that it was given."""
import http.client
import itertools
import json

from compare import PATIENCE_S, records
from load import expect, wait_until
from registries import body_of, record


class Schemas:
    def __init__(self, registry):
        self.registry = registry
        self.ids = {}  # by subject, in the order of registration

    def register(self):
        """A new schema. Like a serializer with several URLs, this tries each broker until one responds."""
        subject = f"Subject{len(self.ids)}"
        brokers = itertools.cycle(self.registry.cluster.brokers)

        def attempt():
            try:
                response = self.registry.request("POST", f"/subjects/{subject}/versions", body_of(record(name=subject)), next(brokers).id)
            except (OSError, http.client.HTTPException):
                return None
            expect(response.status in (200, 503), "the registry responded with %s", response.text)
            return response.json().get("id")
        given = wait_until("a schema is registered", attempt, PATIENCE_S, 0.2)
        expect(given not in self.ids.values(), "two schemas have the id %d", given)
        self.ids[subject] = given

    def check_served(self):
        for broker in self.registry.cluster.brokers:
            for subject, given in self.ids.items():
                assert json.loads(self.registry.ok("GET", f"/schemas/ids/{given}", node=broker.id)["schema"])["name"] == subject

    def check_stored(self, cluster, count):
        """A copy has at least the first `count` schemas."""
        [found] = records(cluster, [("_schemas", 0)]).values()
        values = [json.loads(r.value) for r in found if json.loads(r.key)["keytype"] == "SCHEMA"]
        assert set(list(self.ids.items())[:count]) <= {(value["subject"], value["id"]) for value in values} <= self.ids.items()
