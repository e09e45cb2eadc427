"""The steps that change topic settings and broker defaults.

The model lets a change delete a topic's records only if the command has named that topic.
"""

import json

from command_line import tool
from harness import expect
from lifecycle_model import POLICY, RETENTION, VARIED
from lifecycle_site import patiently
from lifecycle_traffic import end_transactions, some, undelete
from lifecycle_world import QUEUE, TRANSACTIONS, options

NEEDS_CONFIRMATION = 4


def named_in(rows):
    return {risk["name"] for row in rows for risk in row.get("risks", [])}


def update(w, name, settings, named):
    topic = w.topics[name]
    if topic.loses_records_by(settings):
        expect(name in named, f"no warning names {name}: {topic.settings} becomes {settings}")
        w.note("warned", name)
    topic.alter(settings)


def apply(w, name, settings):
    """Returns the names for which the command wanted confirmation."""
    text = json.dumps({"topics": [{"name": name, "config": settings}]})
    first = tool(w.primary, "apply -f - -o json", text)
    confirms = first.returncode == NEEDS_CONFIRMATION
    last = tool(w.primary, "apply -f - --yes", text) if confirms else first
    expect(last.returncode == 0, last.stderr)
    return named_in(json.loads(first.stdout)["changes"]) if confirms else set()


def set_on_topic(w, name, settings):
    how = w.random.choice(["topic alter", "config set", "apply"])
    w.note("setting", name, settings, how)
    if how == "apply":
        named = apply(w, name, settings)
    elif how == "config set":
        pairs = " ".join(f"{key}={value}" for key, value in settings.items())
        named = named_in(w.primary.json(f"config set --topic {name} {pairs}"))
    else:
        named = named_in(w.primary.json(f"topic alter {name} {options(settings)}"))
    update(w, name, settings, named)


def unset_on_topic(w, name, key):
    w.note("setting removed", name, key)
    named = named_in(w.primary.json(f"topic alter {name} --unset {key}"))
    update(w, name, {key: w.primary.default(key)}, named)


def set_default(w, key, value):
    """None returns to the default in the brokers' file."""
    site, broker_key = w.primary, VARIED[key][0]
    for name, topic in w.live_topics().items():
        topic.inherited = patiently(site.inherited_keys, name)
    heirs = [name for name, topic in w.topics.items() if key in topic.inherited]
    tiered = [name for name in heirs if key == POLICY and w.is_tiered(name)]
    line = f"config set {broker_key}={value}" if value else f"config set --unset {broker_key}"
    w.note("default", key, value, heirs)
    if "compact" in (value or "") and any(name in w.live_topics() for name in tiered):
        w.note("default rejected")
        site.refused(line, 1, "would compact the tiered topic")
        return
    named = named_in(site.json(line))
    site.dynamic_defaults[key] = value or site.file_defaults[key]
    for name in heirs:
        inherited = site.default(key)
        if name in tiered:
            inherited = inherited.removeprefix("compact").removeprefix(",")
            w.events["compaction ignored"] += inherited != site.default(key)
        update(w, name, {key: inherited}, named)


def change_settings(w):
    name = w.random.choice([name for name in w.live_topics() if name != QUEUE])
    keys = some(w, list(VARIED))
    if w.random.random() < 0.4 and w.may_inherit(name, keys[0]):
        unset_on_topic(w, name, keys[0])
    else:
        values = {key: w.policies(name) if key == POLICY else VARIED[key][1] for key in keys}
        set_on_topic(w, name, {key: w.random.choice(values[key]) for key in keys})


def change_defaults(w):
    for key in some(w, list(VARIED)):
        set_default(w, key, w.random.choice([None, None, *VARIED[key][1]]))


def uncover_file_policy(w):
    """No command can reject the policy in the brokers' file, even if it compacts."""
    set_default(w, POLICY, None)


def expire(w):
    """For a moment, a topic or the cluster's default has a retention that deletes all records."""
    undelete(w)  # the check cannot see when a deleted topic has expired
    end_transactions(w, TRANSACTIONS)
    name = w.random.choice([None, None, *w.topics])

    def set_retention(value):
        if name:
            set_on_topic(w, name, {RETENTION: value})
        else:
            set_default(w, RETENTION, value)

    set_retention("1")
    for each, topic in w.topics.items():
        if topic.settings[RETENTION] == "1" and topic.has_policy("delete"):
            w.note("expired", each)
            for log in topic.logs:
                log.start = log.end
    w.check()
    set_retention("-1")
