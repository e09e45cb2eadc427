"""A job queue's worker: runs a command for each job, with the job on its standard input.

Usage: worker.py BOOTSTRAP_SERVERS COMMAND [ARGUMENT...]
"""

import os
import signal
import subprocess
import sys
import threading

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer  # type: ignore

JOB_SECONDS = 20  # below share.record.lock.duration.ms


def run_job(command: list[str], job: bytes) -> AcknowledgeType:
    try:
        status = subprocess.run(command, input=job, timeout=JOB_SECONDS, check=False).returncode
    except subprocess.TimeoutExpired:
        return AcknowledgeType.RELEASE
    if status == os.EX_OK:
        return AcknowledgeType.ACCEPT
    if status == os.EX_DATAERR:
        return AcknowledgeType.REJECT  # a retry cannot help
    return AcknowledgeType.RELEASE


def main(servers: str, command: list[str]) -> None:
    stop = threading.Event()
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: stop.set())
    consumer = ShareConsumer({
        "bootstrap.servers": servers,
        "group.id": "workers",
        "share.acknowledgement.mode": "explicit",
        "max.poll.records": 1,  # the locks of all polled jobs run at the same time
    })
    consumer.subscribe(["jobs"])
    while not stop.is_set():
        try:
            for job in consumer.poll(0.5):
                if job.error():
                    print(f"Cannot read a job: {job.error()}", file=sys.stderr)
                    consumer.acknowledge(job, AcknowledgeType.RELEASE)
                else:
                    consumer.acknowledge(job, run_job(command, job.value() or b""))
            for failure in filter(None, consumer.commit_sync().values()):
                print(f"Some jobs may run again: {failure}", file=sys.stderr)
        except KafkaException as exception:
            if exception.args[0].fatal():
                raise
            print(exception, file=sys.stderr)  # the client reconnects
    consumer.close()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2:])
