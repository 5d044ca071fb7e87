# The second stage of the soak's exactly-once chain (chain.ts): reads with read_committed, and copies each record to
# the same partition of the output. Several processes share the partitions, and the group fences them (KIP-447). Prints
# the result of each transaction, and ends after an error that librdkafka does not call retriable.
# Arguments: bootstrap servers, input topic, output topic (also the group id), transactional id.
import os
import sys
import threading
from typing import Callable

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

ABORT_EVERY = 7
bootstrap, source, output, transactional_id = sys.argv[1:]
shared = {
    'bootstrap.servers': bootstrap,
    'client.id': transactional_id,
    'socket.timeout.ms': 8000,
    'reconnect.backoff.max.ms': 1000,
    'topic.metadata.refresh.interval.ms': 5000,
    'log_level': 2,
}
producer = Producer({**shared, 'transactional.id': transactional_id, 'transaction.timeout.ms': 15000})
consumer = Consumer({
    **shared,
    'group.id': output,
    'isolation.level': 'read_committed',
    'enable.auto.commit': False,
    'auto.offset.reset': 'earliest',
    'session.timeout.ms': 6000,
    'heartbeat.interval.ms': 1000,
})
# The records that were read with the current assignment and are not processed yet.
messages: list = []


def repeat(call: Callable[[], None]) -> None:
    while True:
        try:
            return call()
        except KafkaException as failure:
            if not failure.args[0].retriable():
                raise


def transact(group: bytes, commits: bool) -> None:
    producer.begin_transaction()
    for each in messages:
        producer.produce(output, each.value() if commits else b'aborted', partition=each.partition())
    ends = {each.partition(): each.offset() + 1 for each in messages}
    offsets = [TopicPartition(source, partition, end) for partition, end in ends.items()]
    repeat(lambda: producer.send_offsets_to_transaction(offsets, group))
    # Flushes first, because an abort would discard the records that are not sent yet.
    producer.flush()
    repeat(producer.commit_transaction if commits else producer.abort_transaction)
    print('committed' if commits else 'aborted', flush=True)


def run() -> None:
    repeat(lambda: producer.init_transactions(10))
    consumer.subscribe([source], on_revoke=lambda *_: messages.clear())
    count = 0
    while True:
        while len(messages) < 5000 and (message := consumer.poll(0 if messages else 0.5)) is not None:
            if message.error() is None:
                messages.append(message)
        if not messages:
            continue
        group = consumer.consumer_group_metadata()
        count += 1
        if count % ABORT_EVERY == 0:
            transact(group, False)
        transact(group, True)
        messages.clear()


# The standard input closes when the soak has ended.
threading.Thread(target=lambda: (os.read(0, 1), os._exit(0)), daemon=True).start()
try:
    run()
except Exception as error:
    print(repr(error), file=sys.stderr, flush=True)
    os._exit(1)
