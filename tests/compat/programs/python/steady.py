"""Writes records of 1 KiB, ten every few milliseconds until its standard input ends, by
confluent-kafka: one JSON object has the configuration. Prints how it went.
    steady.py CONFIG TOPIC"""

import json
import sys
import threading
import time

import confluent_kafka as ck

told = {"written": 0, "errors": [], "waits": []}
ended = threading.Event()
threading.Thread(target=lambda: (sys.stdin.read(), ended.set()), daemon=True).start()
config = {**json.loads(sys.argv[1]), "acks": "all", "linger.ms": 0}
producer = ck.Producer({**config, "error_cb": lambda e: told["errors"].append(str(e))})


def send(number):
    begun = time.monotonic()

    def delivered(error, _message):
        told["waits"].append([round(begun, 3), round(time.monotonic() - begun, 4)])
        if error is None:
            told["written"] += 1
        else:
            told["errors"].append(str(error))

    producer.produce(sys.argv[2], b"%1024d" % number, on_delivery=delivered)


count = 0
while not ended.is_set():
    for number in range(count, count + 10):
        send(number)
    count += 10
    producer.poll(0.01)
    if count == 10:
        producer.flush(30)
        print("goes", flush=True)
told["left"] = producer.flush(30)
print(json.dumps(told))
