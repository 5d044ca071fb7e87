"""Logs in with one of the Python clients, writes a value, and prints the first value of the topic.
The certificates are in the working directory."""
import logging
import sys
import time
from types import SimpleNamespace

module, bootstrap, mechanism, user, secret, topic, value = sys.argv[1:]


def with_confluent_kafka():
    from confluent_kafka import Consumer, Producer

    settings = {"bootstrap.servers": bootstrap, "ssl.ca.location": "ca.pem", "security.protocol": "SASL_SSL"}
    if mechanism == "mutual TLS":
        settings["security.protocol"] = "SSL"
        settings.update({"ssl.key.location": user + ".key", "ssl.certificate.location": user + ".pem"})
    elif mechanism == "OAUTHBEARER":
        settings.update({"sasl.mechanism": mechanism, "oauth_cb": lambda _: (secret, time.time() + 300)})
    else:
        settings.update({"sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": secret})
    results = []
    producer = Producer({**settings, "error_cb": results.append})
    producer.produce(topic, value, on_delivery=lambda error, _: results.append(error))
    while not results:
        producer.poll(0.05)
    if results[0]:
        raise RuntimeError(results[0])
    consumer = Consumer({**settings, "group.id": topic, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 20})
    consumer.subscribe([topic])
    message = consumer.poll(30)
    consumer.close()
    return message.value()


def with_kafka_python():
    from kafka import KafkaConsumer, KafkaProducer

    # This client reports a refused login only in its log.
    logging.basicConfig(level=logging.ERROR)
    settings = dict(bootstrap_servers=bootstrap.split(","), ssl_cafile="ca.pem", security_protocol="SASL_SSL")
    if mechanism == "mutual TLS":
        settings.update(security_protocol="SSL", ssl_keyfile=user + ".key", ssl_certfile=user + ".pem")
    elif mechanism == "OAUTHBEARER":
        settings.update(sasl_mechanism=mechanism, sasl_oauth_token_provider=SimpleNamespace(token=lambda: secret))
    else:
        settings.update(sasl_mechanism=mechanism, sasl_plain_username=user, sasl_plain_password=secret)
    # The client repeats a refused login for this long.
    settings.update(api_version_auto_timeout_ms=2000 if secret == "wrong" else 20000)
    producer = KafkaProducer(acks="all", retries=5, **settings)
    producer.send(topic, value.encode()).get(30)
    producer.close()
    consumer = KafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", fetch_max_wait_ms=20, **settings)
    message = next(consumer)
    consumer.close()
    return message.value


print((with_kafka_python() if module == "kafka" else with_confluent_kafka()).decode())
