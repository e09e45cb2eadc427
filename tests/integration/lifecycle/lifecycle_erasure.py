"""The last step: the values that were trimmed or compacted leave the brokers' files.

Erasure is off until this step, which makes every broker one that has missed it for a long time.
"""

import os
import re
from pathlib import Path

from harness import expect
from lifecycle_site import Unavailable, patiently
from lifecycle_traffic import end_transactions
from lifecycle_world import TRANSACTIONS

INTERVAL = "log.erase.interval.ms=1000"
STORED_VALUE = re.compile(rb":(v\d+)\x00")  # the unique end of a value, and its count of headers
# The exceptions in the manual: kept files, and the topics that a failback has renamed.
EXEMPT = re.compile(r"\.saved|diverged")


def stored_values(site):
    """A file for each value in the site's data directories."""
    found = {}
    for node in site.ports:
        for folder, _, files in os.walk(site.path(node, "data")):
            for path in (Path(folder, name) for name in files):
                try:
                    data = path.read_bytes() if path.is_file() else b""
                except FileNotFoundError:
                    continue
                if not EXEMPT.search(str(path)):
                    found |= dict.fromkeys(STORED_VALUE.findall(data), path)
    return found


def names(records):
    return {name for r in records if r.value for name in STORED_VALUE.findall(r.value + b"\0")}


def logs(w):
    for name, topic in w.live_topics().items():
        if not w.is_tiered(name):
            yield from ((name, index, topic) for index in range(len(topic.logs)))


def require_erased(w, site):
    """Returns the number of deleted values."""
    deleted, live = set(), set()
    for name, index, topic in logs(w):
        log, view = topic.logs[index], site.view(name, index)
        difference = log.record_difference(view, topic.compacted)
        expect(not difference or site is w.standby, f"{name}/{index}: {difference}")
        live |= names(view.records)
        deleted |= names(log.records)
    deleted -= live
    stored = stored_values(site)
    if remaining := {value: stored[value] for value in deleted & stored.keys()}:
        raise Unavailable(f"{site.name} still stores deleted values: {remaining}")
    if unseen := live - stored.keys():
        raise Unavailable(f"the search of {site.name} misses the live values {unseen}")
    return len(deleted)


def erase_deleted_values(w):
    end_transactions(w, TRANSACTIONS)
    for site in (w.primary, w.standby):
        site.stop_brokers()
        site.defines.append(INTERVAL)
        site.start_all()
    w.events["erased value"] += patiently(require_erased, w, w.primary)
    w.events["erased mirrored value"] += patiently(require_erased, w, w.standby)
