"""consume.py SETTINGS TOPIC COMMAND…: runs the command in its rebalance callback, and prints each record or error."""
import json
import subprocess
import sys

from confluent_kafka import Consumer

settings, topic, *command = sys.argv[1:]
consumer = Consumer(json.loads(settings))
consumer.subscribe([topic], on_assign=lambda *_: subprocess.run(command, stdout=sys.stderr, check=True))
while True:
    message = consumer.poll()
    print(message.error() or message.value().decode(), flush=True)
