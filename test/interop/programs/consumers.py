"""Members of groups with confluent-kafka: consumers.py BOOTSTRAP NAME=TOPIC=GROUP=STRATEGY...

Each member runs in its own thread, and commits what it has read after each read. It prints `NAME PARTITION FIRST LAST`
for each range of offsets that it has read. SIGTERM makes all members leave their groups.
"""
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException

bootstrap, *members = sys.argv[1:]
stopped = threading.Event()


def ranges_of(messages):
    ranges = []
    last_of = {}
    for message in messages:
        if message.error() is not None:
            continue
        partition, offset = message.partition(), message.offset()
        latest = last_of.get(partition)
        if latest is None or latest[2] + 1 != offset:
            latest = last_of[partition] = [partition, offset, offset]
            ranges.append(latest)
        latest[2] = offset
    return ranges


def run(name, topic, group, strategy):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest",
                         "enable.auto.commit": False, "partition.assignment.strategy": strategy})
    consumer.subscribe([topic])
    while not stopped.is_set():
        ranges = ranges_of(consumer.consume(500, 0.05))
        for each in ranges:
            sys.stdout.write("%s %d %d %d\n" % (name, *each))
        sys.stdout.flush()
        try:
            if ranges:
                consumer.commit(asynchronous=False)
        except KafkaException:
            pass  # The member was removed from the group, and joins it again.
    consumer.close()


signal.signal(signal.SIGTERM, lambda *_: stopped.set())
for member in members:
    threading.Thread(target=run, args=member.split("=")).start()
