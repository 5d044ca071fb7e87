# An idempotent producer and a group of two with librdkafka, otherwise on its default settings.
# scripts/bench/application/application.ts describes the arguments, and reports.ts beside it the output.
import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, Producer

RECORDS = 30
bootstrap, name, pause_ms = sys.argv[1:]
topic = f'{name}-orders'
settings = {'bootstrap.servers': bootstrap, 'log_level': 0}


def report(text):
    os.write(1, f'{int(time.time() * 1000)} {text}\n'.encode())


def consume(member):
    consumer = Consumer({**settings, 'group.id': name})
    consumer.subscribe([topic], on_assign=lambda *_: report(f'joined {member}'))
    while True:
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            report(f'handled {message.value().decode()}')


def produce():
    producer = Producer({**settings, 'enable.idempotence': True})
    for number in itertools.count():
        send, outcomes = f'idempotent:{number}', []
        report(f'sending {send} {RECORDS}')
        for index in range(RECORDS):
            producer.produce(topic, f'{send}:{index}', f'customer-{index}', on_delivery=lambda error, _: outcomes.append(error))
        producer.flush()
        errors = [each for each in outcomes if each is not None]
        report(f'failed {send} {errors[0]}' if errors else f'confirmed {send}')
        time.sleep(int(pause_ms) / 1000)


for work in (produce, lambda: consume('first'), lambda: consume('second')):
    threading.Thread(target=work, daemon=True).start()
sys.stdin.read()
os._exit(0)
