"""What one group has done with the records of a topic, by their offsets."""
import time
from collections import Counter


class Handled:
    """Listens to a group's members, and notes the records that they handle. A record is (partition, offset)."""

    def __init__(self):
        self.times, self.repeats, self.errors = {}, Counter(), []

    def on_record(self, _member, _topic, partition, offset, _value):
        if (partition, offset) in self.times:
            self.repeats[partition, offset] += 1
        self.times.setdefault((partition, offset), time.monotonic())

    def on_error(self, text):
        self.errors.append(text)

    def missing(self, records):
        return sorted(record for record in records if record not in self.times)

    def outcome(self, written):
        """Returns the outcome of a step, in the format of recording.py. `written` has the time at which each of the step's records was
        written."""
        found = {"seconds": round(max([0, *(self.times[record] - at for record, at in written.items() if record in self.times)]), 1)}
        if missing := self.missing(written):
            found["lost"] = f"{len(missing)} of {len(written)} records, from {missing[0]} on"
        if self.repeats:
            found["repeat"] = f"{self.repeats.total()} of {len(written)} records"
        if self.errors:
            found["crash"] = self.errors[0]
        self.repeats, self.errors = Counter(), []
        return found
