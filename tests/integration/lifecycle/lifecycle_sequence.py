"""Chooses and runs the steps of one seed."""

import contextlib
import functools
import io
import random
import shutil
import tempfile
import time
import traceback
from pathlib import Path

import lifecycle_recovery as recovery
import lifecycle_settings as settings
import lifecycle_traffic as traffic
from command_line import tool
from lifecycle_erasure import erase_deleted_values
from lifecycle_model import any_settings
from lifecycle_site import LifecycleSite
from lifecycle_world import LINK, Standby, World

STEPS = 50
SITE_PORTS = 10
PORTS = 3 * SITE_PORTS
MEMORY_DISK = Path("/dev/shm")
MEMORY_DISK_FREE_MIN = 4 << 30


def weights(w):
    """How likely each step is now. What is dangerous during an outage is more likely then."""
    following, retired = w.state is Standby.FOLLOWING, w.state is Standby.RETIRED
    behind = not following and not retired
    return {
        traffic.produce: 10,
        traffic.delete_keys: 4 if following else 10,
        traffic.transact: 6,
        traffic.end_transactions: 4,
        traffic.commit_offsets: 3,
        traffic.work_queue: 2,
        traffic.add_partition: 0.5,
        traffic.trim: 2,
        traffic.outlast_tombstones: 2 if following else 8,
        traffic.outlast_local_retention: 8 * bool(w.store),
        traffic.delete_topic: 1,
        traffic.undelete: 10 * (len(w.live_topics()) < len(w.topics)),
        settings.change_settings: 3,
        settings.change_defaults: 3,
        settings.expire: 1,
        recovery.restart: 2,
        recovery.stop_one_broker: 2 * (w.primary.n + w.standby.n > 2),
        recovery.corrupt_producer_state: 0.5,
        recovery.interrupt_store: 2 * bool(w.store),
        recovery.stop_standby: 5 * following,
        recovery.pause_link: 2 * following,
        recovery.reconnect: 10 * behind,
        recovery.back_up: 5,
        recovery.prune: 3 * any(len(backup.snapshots) > 1 for backup in w.backups.values()),
        recovery.restore_topic: 1 * bool(w.backups),
        recovery.restore_cluster: 0.7 * bool(w.backups),
        recovery.copy_volumes: 4 * (following and not w.volume_copy),
        recovery.restore_volumes: (6 if behind else 1) * bool(w.volume_copy),
        recovery.fail_over: 1.5 * following + 5 * behind,
        recovery.promote: 1 * following,
        recovery.fail_back: 15 * retired,
    }


def choose_steps(w, chooser):
    yield World.begin
    yield traffic.produce
    if w.store:
        yield settings.uncover_file_policy
    for _ in range(STEPS):
        steps = weights(w)
        yield chooser.choices(list(steps), steps.values())[0]
    yield traffic.undelete
    yield recovery.fail_back if w.state is Standby.RETIRED else recovery.reconnect
    if w.store:
        yield traffic.outlast_local_retention
    yield traffic.work_queue


def run_steps(w, seed):
    for number, step in enumerate(choose_steps(w, random.Random(seed))):
        print(f"{time.strftime('%T', time.gmtime())} {number}: {step.__name__} ({w.primary.name})")
        w.random = random.Random(f"{seed}/{number}")  # timing in one step changes no other
        w.events[step.__name__] += 1
        step(w)
        if step is traffic.produce:
            w.schemas.register(w.primary)
        w.check()
    erase_deleted_values(w)


def run_on_new_clusters(build, port, seed, stack):
    # Most clusters have one broker, which needs less CPU time.
    sizes = {"east": 3 if seed % 8 == 0 else 1, "west": 3 if seed % 8 == 4 else 1}
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    store = folder / "store" if seed % 3 == 2 else None
    if store:
        store.mkdir()
    sites = []
    for name, n in sizes.items():
        defaults = any_settings(random.Random(f"{seed}/{name}"))
        sites.append(LifecycleSite(name, build, n, port + len(sites) * SITE_PORTS, store, defaults))
        stack.callback(sites[-1].close, failed=False)
    new_site = functools.partial(LifecycleSite, "spare", build, 1, port + 2 * SITE_PORTS)
    w = World(*sites, new_site, folder, store)
    try:
        run_steps(w, seed)
    except Exception:
        if w.standby.running:
            print(tool(w.standby, f"link status {LINK} -o wide --wait 5").stdout)
        for site in sites:
            print(f"{site.name}:\n{site.logs(6000)}")
        raise
    return w.events


def run_sequence(build, port, seed):
    """Returns the counts of events, a transcript, and the failure or None."""
    if MEMORY_DISK.is_dir() and shutil.disk_usage(MEMORY_DISK).free > MEMORY_DISK_FREE_MIN:
        tempfile.tempdir = str(MEMORY_DISK)
    with contextlib.redirect_stdout(io.StringIO()) as transcript:
        try:
            with contextlib.ExitStack() as stack:
                events = run_on_new_clusters(build, port, seed, stack)
        except Exception:  # noqa: BLE001 - the test's process reports it
            return {}, transcript.getvalue(), traceback.format_exc()
    return events, transcript.getvalue(), None
