"""The steps that make something fail, and the manual's procedures for recovering from it."""

import copy
import shutil
import signal
import subprocess
from pathlib import Path

from command_line import tool
from harness import expect
from lifecycle_model import any_settings
from lifecycle_site import PATIENCE, SCHEMAS_TOPIC, Unavailable, patiently
from lifecycle_traffic import end_transactions, produce, trim_log, undelete, work_queue, write
from lifecycle_world import (
    GROUP,
    LINK,
    QUEUE,
    QUEUE_GROUP,
    TRANSACTIONS,
    Backup,
    Mirror,
    Standby,
    check_topic,
    compare,
    compare_metadata,
    fence_transactions,
)

WAIT = f"--wait {PATIENCE}"


def any_signal(w):
    return w.random.choice([signal.SIGKILL, signal.SIGTERM])


def any_running_site(w):
    return w.random.choice([site for site in (w.primary, w.standby) if site.running])


def flip_bit(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


def erase(w, site):
    """The site comes back as a new, empty cluster."""
    site.stop_brokers()
    for node in site.ports:
        shutil.rmtree(site.path(node, "data"))
    w.backups.pop(site, None)
    site.dynamic_defaults = {}
    site.start_all()


# ---- restarts and outages


def restart(w):
    site, how = any_running_site(w), any_signal(w)
    w.note("restarted", site.name, how.name)
    site.stop_brokers(how=how)
    site.start_all()


def stop_one_broker(w):
    """It stays down until a later step needs all brokers."""
    site = any_running_site(w)
    if site.n > 1:
        site.start_all()
        node = w.random.choice(list(site.ports))
        w.note("broker stopped", site.name, node)
        site.stop_brokers([node], any_signal(w))


def corrupt_producer_state(w):
    """The broker can rebuild these files from its log."""
    w.primary.stop_brokers(how=signal.SIGTERM)
    name, node = w.random.choice(list(w.topics)), w.random.choice(list(w.primary.ports))
    for path in Path(w.primary.path(node, "data")).glob(f"partitions/{name}-*/*.producers"):
        w.note("state file corrupted", path)
        flip_bit(path)
    w.primary.start_all()
    is_complete = not w.is_tiered(name) and w.topics[name].logs[0].start == 0
    if name == QUEUE and w.primary.n == 1 and not is_complete:
        recover_queue(w)


def recover_queue(w):
    """Acknowledgements leave the disk with their segments, so a sole replica may lose its share
    group's state."""

    def is_offline():
        if "could not be rebuilt" in w.primary.log(1):
            return True
        w.primary.start_offset(QUEUE, 0)
        return False

    undelete(w)
    if patiently(is_offline):
        w.note("queue recovered")
        (log,) = w.topics[QUEUE].logs
        w.primary.run(f"partition force-recover {QUEUE} --drop-corrupt --yes {WAIT}")
        check_topic(w.primary, QUEUE, w.topics[QUEUE])
        start = max(log.start, log.queue_offset)
        w.primary.run(f"group reset-offsets {QUEUE_GROUP} --share -t {QUEUE} --to {start} --yes")


def interrupt_store(w):
    """Producers continue without the store, and brokers start without it."""
    away = w.store.rename(w.folder / "store-away")
    produce(w)
    restart(w)
    produce(w)
    away.rename(w.store)


def stop_standby(w):
    w.standby.stop_brokers(how=any_signal(w))
    w.state = Standby.DOWN


def pause_link(w):
    w.link.run("pause")
    w.standby.stop_brokers(how=signal.SIGTERM)  # so that no fetch is still in flight
    w.standby.start_all()
    w.state = Standby.PAUSED


def reconnect(w):
    w.standby.start_all()
    if w.state is Standby.PAUSED:
        w.link.run("resume")
    w.state = Standby.FOLLOWING


# ---- backups


def back_up(w):
    backup = w.backups.setdefault(w.primary, Backup(w.folder / f"backup-{next(w.numbers)}"))
    full = "--full" if w.random.random() < 0.15 else ""
    tier = "--tier" if w.store and w.random.random() < 0.6 else ""
    number = w.primary.json(f"backup create {backup.path} {full} {tier} {WAIT}")["snapshot"]
    w.note("snapshot of the tier" if tier else "snapshot", backup.path.name, number, full)
    if tier:
        backup.of_tier.add(number)
    backup.schema_ids[number] = set(w.schemas.kept)
    backup.snapshots[number] = copy.deepcopy(w.live_topics())
    for topic in backup.snapshots[number].values():
        for log in topic.logs:
            log.forget_transactions()
    rehearse_restore(w, backup, number)


def rehearse_restore(w, backup, number):
    """Restores the whole snapshot in a new cluster that has other defaults, and maybe no store."""
    store = w.store if w.random.random() < 0.7 else None
    attach = "--attach" if store and number in backup.of_tier and w.random.random() < 0.7 else ""
    site = w.new_site(store, any_settings(w.random))
    w.note("rehearsed" + (" with --attach" if attach else ""), site.file_defaults)
    try:
        site.start_all()
        site.run(f"backup restore {backup.path} {attach} {WAIT}")
        site.find_coordinator(GROUP)
        w.schemas.check(site, backup.schema_ids[number])
        for name, topic in backup.snapshots[number].items():
            check_topic(site, name, topic)
    except Exception:
        print(f"{site.name}:\n{site.logs(6000)}")
        raise
    finally:
        site.stop_brokers()
        site.close(failed=False)


def any_snapshot(w):
    backup = w.random.choice(list(w.backups.values()))
    number = w.random.choice(list(backup.snapshots))
    return backup, number, w.random.choice(list(backup.snapshots[number]))


def restore(w, backup, number, more=""):
    w.note("restored", backup.path.name, number, more)
    w.primary.start_all()
    command = f"backup restore {backup.path} --snapshot {number} -r 3 {WAIT}"
    done = tool(w.primary, f"{command} {more}")
    if "--as old-schemas" in done.stderr:
        w.note("schemas imported for a restore")
        expect(backup.schema_ids[number] - w.schemas.kept, f"no schema is lost: {done.stderr}")
        w.primary.run(f"{command} --topic {SCHEMAS_TOPIC} --as old-schemas")
        w.schemas.import_topic(w.primary, "old-schemas", backup.schema_ids[number])
        w.primary.run("topic delete old-schemas --now --yes")
        done = tool(w.primary, f"{command} {more}")
    expect(done.returncode == 0, done.stdout + done.stderr)


def check_snapshot(w, backup, number, name):
    target = f"copy-{next(w.numbers)}"
    restore(w, backup, number, f"--topic {name} --as {target}")
    check_topic(w.primary, target, backup.snapshots[number][name])
    w.primary.run(f"topic delete {target} --now --yes")


def prune(w):
    """Sometimes a data file is corrupt meanwhile. Only intact snapshots may replace others."""

    def succeeds(subcommand, *more):
        command = [w.primary.binary, "backup", subcommand, backup.path, *more]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0

    backup = w.random.choice(list(w.backups.values()))
    kept = list(backup.snapshots)[-w.random.randint(1, 2) :]
    corrupt = sorted(backup.path.glob("data/*/*"))[-1:] if w.random.random() < 0.5 else []
    for path in corrupt:
        flip_bit(path)
    if not succeeds("prune", f"--keep={len(kept)}", "--yes"):
        w.note("prune rejected")
        expect(corrupt, "prune rejected an intact backup")
    elif len(kept) < len(backup.snapshots):
        w.note("pruned", backup.path.name, kept)
        expect(succeeds("verify"), "prune deleted snapshots, and kept a corrupt one")
        backup.snapshots = {number: backup.snapshots[number] for number in kept}
    for path in filter(Path.exists, corrupt):
        flip_bit(path)
    check_snapshot(w, *any_snapshot(w))


def restore_topic(w):
    backup, number, name = any_snapshot(w)
    undelete(w)
    end_transactions(w, TRANSACTIONS)
    w.primary.run(f"topic delete {name} --now --yes")
    restore(w, backup, number, f"--topic {name}")
    w.topics[name] = copy.deepcopy(backup.snapshots[number][name])
    w.replace_source(name)


def restore_cluster(w):
    """Both clusters are lost."""
    backup, number, _ = any_snapshot(w)
    for site in w.standby, w.primary:
        erase(w, site)
    attach = number in backup.of_tier and w.random.random() < 0.8
    w.events["attached"] += attach
    restore(w, backup, number, "--attach" if attach else "")
    w.topics, w.mirrors, w.volume_copy = copy.deepcopy(backup.snapshots[number]), {}, None
    w.schemas.take_over(w.primary, backup.schema_ids[number])
    w.schemas.source_replaced = False
    w.create_missing_topics()
    w.restart_applications()
    w.create_link()
    work_queue(w)


def copy_volumes(w):
    w.primary.stop_brokers(how=any_signal(w))
    shutil.rmtree(w.folder / "volumes", ignore_errors=True)
    for node in w.primary.ports:
        copy_directory(w.primary.path(node, "data"), w.folder / "volumes" / str(node))
    w.volume_copy = copy.deepcopy(w.topics)
    w.volume_schema_ids = set(w.schemas.kept)
    w.volume_defaults = dict(w.primary.dynamic_defaults)
    w.primary.start_all()


def copy_directory(source, target):
    shutil.copytree(source, target, ignore=shutil.ignore_patterns("admin.socket", "kept-space"))


def restore_volumes(w):
    w.primary.stop_brokers()
    for node in w.primary.ports:
        shutil.rmtree(w.primary.path(node, "data"))
        copy_directory(w.folder / "volumes" / str(node), w.primary.path(node, "data"))
    w.primary.start_all()
    lost, w.topics = w.topics, copy.deepcopy(w.volume_copy)
    w.primary.dynamic_defaults = dict(w.volume_defaults)
    w.replace_source(*w.topics)
    w.schemas.take_over(w.primary, w.volume_schema_ids)
    w.schemas.source_replaced = True
    w.restart_applications()
    w.check()
    if w.random.random() < 0.7:  # new records hide that the logs became shorter
        for name, topic in w.live_topics().items():
            for index, (log, old) in enumerate(zip(topic.logs, lost[name].logs, strict=False)):
                while log.end <= old.end:
                    write(w, w.producers[-1], name, index, [(b"new", b"v%d" % next(w.numbers))])


# ---- cutovers


def swap_roles(w):
    w.link.run("delete --yes")
    mirrors = w.mirrors
    w.mirrors = {name: Mirror(t, mirrors[name].source_replaced) for name, t in w.topics.items()}
    w.primary, w.standby, w.state, w.volume_copy = w.standby, w.primary, Standby.RETIRED, None
    w.topics = {name: mirror.topic for name, mirror in mirrors.items()}
    for name, topic in w.topics.items():
        patiently(compare_metadata, w.primary, name, topic, mirrors[name].group_limits)
        for index, log in enumerate(topic.logs):
            log.group_offset = patiently(w.primary.group_offset, GROUP, name, index)
    w.schemas.retired = w.schemas.kept
    w.schemas.take_over(w.primary, w.schemas.mirrored)
    w.restart_applications()
    w.check()


def fail_over(w):
    """The standby takes over with what it had when it last followed."""
    undelete(w)
    loses_schema = w.state is not Standby.FOLLOWING
    if loses_schema:
        w.schemas.register(w.primary)
        produce(w)
    w.check()
    is_backed_up = loses_schema and w.random.random() < 0.4
    if is_backed_up:
        back_up(w)
    w.primary.stop_brokers()
    w.standby.start_all()
    w.link.run(f"failover --yes {WAIT}")
    swap_roles(w)
    if is_backed_up:  # the operator looks for the lost records
        backup = w.backups[w.standby]
        number = max(backup.snapshots)
        for name in backup.snapshots[number]:
            check_snapshot(w, backup, number, name)


def promote(w):
    undelete(w)
    end_transactions(w, TRANSACTIONS)

    def attempt():
        done = tool(w.standby, f"link promote {LINK} --yes --wait 5")
        if done.returncode != 0:
            # A mirror that equals its source may still be in doubt.
            for name, report in w.reports().items():
                w.link.run("resume")
                w.accept_report(name, report)
                w.rebuild(name)
            raise Unavailable(done.stderr)

    patiently(attempt)
    w.primary.stop_brokers(how=signal.SIGTERM)
    swap_roles(w)


def unrelated_topics(status):
    notices = [n for n in status["notices"] if "was not mirrored from" in n["message"]]
    return [notice["resource"].removeprefix("topic:") for notice in notices]


def fail_back(w):
    """The old primary becomes the standby. It keeps the records that a failover lost."""
    undelete(w)
    w.standby.start_all()
    old = {name: mirror.topic for name, mirror in w.mirrors.items()}
    for name, topic in old.items():
        check_topic(w.standby, name, topic)
        if topic.has_policy("delete") and w.random.random() < 0.3:  # as its own retention does
            trim_log(w, w.standby, name, 0, topic.logs[0])
    w.standby.run(f"schema release --yes {WAIT}")
    # Without a wait, because the link may hold the topics back until the schemas are rebuilt.
    w.create_link("--failback --no-wait")

    def rebuild_unrelated(names):
        status = w.link.wait(
            lambda s: names <= {*unrelated_topics(s), *(topic["topic"] for topic in s["topics"])}
        )
        for name in sorted(names.intersection(unrelated_topics(status))):
            w.note("failback rejected", name)
            model = w.schemas if name == SCHEMAS_TOPIC else w.mirrors[name]
            expect(model.source_replaced, f"{name} is the same topic on both clusters")
            w.link.run(f"rebuild --topic {name} --yes")

    rebuild_unrelated({SCHEMAS_TOPIC})
    rebuild_unrelated(set(old))
    fence_transactions(w.standby, old)  # as their timeout does
    names = {row["topic"] for row in w.standby.json("topic list")}
    if (diverged := f"{SCHEMAS_TOPIC}.diverged-1") in names:
        w.note("diverged schemas imported", w.schemas.retired - w.schemas.kept)
        w.schemas.source_replaced = False
        w.primary.start_all()
        source = f"--from {w.standby.bootstrap}"
        w.schemas.import_topic(w.primary, diverged, w.schemas.retired, source)
        w.standby.run(f"topic delete {diverged} --now --yes")
    for name, topic in old.items():
        if f"{name}.diverged-1" in names:
            w.note("failback set aside", name)
            patiently(compare, w.standby, f"{name}.diverged-1", topic)
            w.standby.run(f"topic delete {name}.diverged-1 --now --yes")
            del w.mirrors[name]
        else:
            w.note("failback in place", name)
