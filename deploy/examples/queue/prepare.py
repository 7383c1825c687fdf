"""Create the queue's topics and configure its share group. Running it again is harmless."""

import os

from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import (  # type: ignore[attr-defined]  # the module has no __all__
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
)

BOOTSTRAP = os.environ.get("KVORUM_BOOTSTRAP", "localhost:19092,localhost:29092,localhost:39092")
GROUP_CONFIGS = {
    "share.auto.offset.reset": "earliest",  # include jobs from before the first worker started
    "share.delivery.count.limit": "3",
    "errors.deadletterqueue.topic.name": "dlq.jobs",
    "errors.deadletterqueue.copy.record.enable": "true",  # otherwise a dead letter has only headers
}


def main() -> None:
    admin = AdminClient({"bootstrap.servers": BOOTSTRAP})
    topics = [NewTopic("jobs", 1), NewTopic("dlq.jobs", 1, config={"errors.deadletterqueue.group.enable": "true"})]
    for created in admin.create_topics(topics).values():
        try:
            created.result()
        except KafkaException as error:
            if error.args[0].code() != KafkaError.TOPIC_ALREADY_EXISTS:
                raise
    entries = [ConfigEntry(k, v, incremental_operation=AlterConfigOpType.SET) for k, v in GROUP_CONFIGS.items()]
    group = ConfigResource("group", "workers", incremental_configs=entries)
    admin.incremental_alter_configs([group])[group].result()


if __name__ == "__main__":
    main()
