"""Measures whether the parts with real brokers leave any CPU time for another one."""

from pathlib import Path

WINDOW_SECONDS = 10
# Computing at low priority gets less than this once two other parts want both cores.
SPARE_SHARE = 0.1


def read_ticks(stat: Path) -> tuple[int, int]:
    """The CPU time that was idle or spent at low priority since the boot, and the total."""
    user, nice, system, idle, iowait, irq, softirq, steal = map(int, stat.read_text().split()[1:9])
    spare = nice + idle + iowait
    return spare, spare + user + system + irq + softirq + steal


class CpuLoad:
    def __init__(self, now: float, stat: Path = Path("/proc/stat")) -> None:
        self.stat = stat
        self.reset(now)

    def reset(self, now: float) -> None:
        """Call this when a part starts. The CPU counts as saturated until a window has passed."""
        self.began, self.ticks, self.saturated = now, read_ticks(self.stat), True

    def is_saturated(self, now: float) -> bool:
        """The result of the last complete window."""
        if now >= self.began + WINDOW_SECONDS:
            spare_before, total_before = self.ticks
            self.reset(now)
            spare, total = self.ticks
            self.saturated = spare - spare_before < SPARE_SHARE * (total - total_before)
        return self.saturated
