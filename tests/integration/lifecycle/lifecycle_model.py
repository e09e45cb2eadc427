"""What a cluster must hold, and how that is compared with what a consumer sees. Pure."""

from dataclasses import dataclass, field
from typing import NamedTuple

POLICY, RETENTION = "cleanup.policy", "retention.ms"
DAY_MS = 86_400_000
# The topic keys that change at random: the broker key of the default, and the values.
# No record becomes old enough for these retention times.
VARIED = {
    POLICY: ("log.cleanup.policy", ["delete", "compact", "compact,delete"]),
    RETENTION: ("log.retention.ms", ["-1", str(DAY_MS), str(30 * DAY_MS)]),
    "max.message.bytes": ("message.max.bytes", ["20000", "50000", "90000"]),
}


def any_settings(chooser):
    return {key: chooser.choice(values) for key, (_, values) in VARIED.items()}


class Record(NamedTuple):
    offset: int
    key: bytes
    value: bytes | None  # None is a tombstone


class View(NamedTuple):
    """A partition as a read_committed consumer sees it."""

    start: int
    stable: int
    end: int
    records: list[Record]


def table(records):
    """The latest record of each key that is not deleted."""
    return {r for r in {r.key: r for r in records}.values() if r.value is not None}


@dataclass
class Log:
    start: int = 0
    end: int = 0
    records: list[Record] = field(default_factory=list)  # the committed ones
    open: dict[str, list[Record]] = field(default_factory=dict)  # by transactional id
    group_offset: int = -1
    open_group_offsets: dict[str, int] = field(default_factory=dict)  # by transactional id
    queue_offset: int = 0  # the share group has finished the records before it

    @property
    def stable(self):
        return min((records[0].offset for records in self.open.values()), default=self.end)

    def visible(self):
        return [r for r in self.records if self.start <= r.offset < self.stable]

    def append(self, pairs, transaction=None):
        target = self.open.setdefault(transaction, []) if transaction else self.records
        target += [Record(self.end + i, *pair) for i, pair in enumerate(pairs)]
        self.end += len(pairs)

    def end_transaction(self, name, commit):
        records = self.open.pop(name, [])
        group_offset = self.open_group_offsets.pop(name, self.group_offset)
        self.end += bool(records)  # the marker
        if commit:
            self.records = sorted(self.records + records)
            self.group_offset = group_offset

    def forget_transactions(self):
        """As in a backup, which has neither their records nor markers for them."""
        self.open.clear()
        self.open_group_offsets.clear()

    def offset_difference(self, view, compacted):
        """How the view's offsets are wrong, or None."""
        # Retention deletes the first segments once compaction has emptied them.
        start = max(self.start, view.start) if compacted else self.start
        expected = start, self.stable, self.end
        if view[:3] != expected:
            return f"start, last stable and end offsets are {view[:3]}, not {expected}"
        return None

    def record_difference(self, view, compacted):
        """The same for its records. Compaction may remove all but the latest of each key."""
        expected, seen = set(self.visible()), set(view.records)
        if seen - expected:
            return f"has records that it must not have: {sorted(seen - expected)}"
        if view.records != sorted(seen):
            return f"has repeated or reordered records: {view.records}"
        live = table(self.visible())
        if missing := (live if compacted else expected) - seen:
            return f"lacks records: {sorted(missing)}"
        if revived := table(view.records) - live:
            return f"has deleted keys: {sorted(revived)}"
        return None


@dataclass
class Topic:
    logs: list[Log]
    settings: dict[str, str] = field(default_factory=dict)
    compacted: bool = False  # now or in the past
    deleted: bool = False  # and within its grace period
    inherited: set[str] = field(default_factory=set)  # the keys without an override, as last read

    def loses_records_by(self, settings):
        """Whether these effective settings can delete records that the present ones keep."""
        before, after = self.settings, self.settings | settings
        old, new = (set(each[POLICY].split(",")) - {""} for each in (before, after))
        old_ms, new_ms = (int(each[RETENTION]) % (1 << 64) for each in (before, after))
        return bool(new - old) or ("delete" in new and new_ms < old_ms)

    def alter(self, settings):
        self.settings |= settings
        self.compacted |= self.has_policy("compact")

    def has_policy(self, policy):
        return policy in self.settings[POLICY]
