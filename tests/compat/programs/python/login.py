"""Logs in by a mechanism of SASL, writes a record and reads it back, by kafka-python
or confluent-kafka: one JSON object says how (tests/compat/suite_logins.py)."""

import json
import sys
import time

how = json.loads(sys.argv[1])


def by_confluent():
    import confluent_kafka as ck

    config = {
        "bootstrap.servers": how["bootstrap"],
        "security.protocol": "sasl_ssl",
        "ssl.ca.location": how["ca"],
        "sasl.mechanism": how["mechanism"],
        "group.id": "login",
    }
    if how["mechanism"] == "OAUTHBEARER":
        config["oauth_cb"] = lambda _config: (how["token"], time.time() + 600)
    else:
        config.update({"sasl.username": how["user"], "sasl.password": how["password"]})
    told = []
    producer = ck.Producer(config)
    producer.produce(how["topic"], how["text"], on_delivery=lambda e, m: told.append((e, m)))
    if producer.flush(30) > 0 or told[0][0] is not None:
        raise SystemExit("not written: %r" % told)
    consumer = ck.Consumer(config)
    at = told[0][1]
    consumer.assign([ck.TopicPartition(at.topic(), at.partition(), at.offset())])
    message = consumer.poll(30)
    consumer.close()
    return None if message is None or message.error() else message.value().decode()


def by_kafka_python():
    import kafka
    from kafka.net.sasl.oauth import AbstractTokenProvider

    class Provider(AbstractTokenProvider):
        def token(self):
            return how["token"]

    config = {
        "bootstrap_servers": how["bootstrap"].split(","),
        "security_protocol": "SASL_SSL",
        "ssl_cafile": how["ca"],
        "sasl_mechanism": how["mechanism"],
    }
    if how["mechanism"] == "OAUTHBEARER":
        config["sasl_oauth_token_provider"] = Provider()
    elif how["mechanism"] == "GSSAPI":
        config["sasl_kerberos_service_name"] = "kafka"
    else:
        config.update(sasl_plain_username=how["user"], sasl_plain_password=how["password"])
    producer = kafka.KafkaProducer(**config)
    at = producer.send(how["topic"], how["text"].encode()).get(timeout=30)
    producer.close()
    consumer = kafka.KafkaConsumer(consumer_timeout_ms=30000, **config)
    partition = kafka.TopicPartition(at.topic, at.partition)
    consumer.assign([partition])
    consumer.seek(partition, at.offset)
    message = next(consumer, None)
    consumer.close()
    return message and message.value.decode()


read = {"confluent-kafka": by_confluent, "kafka-python": by_kafka_python}[how["library"]]()
if read != how["text"]:
    raise SystemExit("read %r" % read)
