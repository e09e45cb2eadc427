"""Records on which sources each part of `make test-all` passed, so that a run can be resumed."""

import hashlib
import json
import os
import re
import subprocess
from dataclasses import asdict, dataclass
from pathlib import Path

from parts import Part

# These change the size of parts, as do the variables on make's command line.
SIZE_VARIABLES = ("FUZZ_TIME", "JEPSEN_TIME", "SIM_SEEDS")
NEUTRAL_MAKE_VARIABLES = ("B", "PART", "V")


def size_overrides() -> list[str]:
    from_make = os.environ.get("MAKEFLAGS", "").partition("-- ")[2]
    settings = {word for word in re.findall(r"(?:\\.|\S)+", from_make) if "=" in word}
    settings |= {f"{name}={os.environ[name]}" for name in SIZE_VARIABLES if os.environ.get(name)}
    return sorted(s for s in settings if s.partition("=")[0] not in NEUTRAL_MAKE_VARIABLES)


def revision(root: Path) -> str | None:
    """Names what a run tests: the commit, its uncommitted changes, and any changed sizes.
    None if git cannot tell, as in a source tarball."""

    def git(*arguments: str) -> bytes:
        command = ["git", "--no-optional-locks", "--git-dir=.git", *arguments]
        return subprocess.run(command, cwd=root, check=True, capture_output=True).stdout

    try:
        name = git("rev-parse", "HEAD").decode()[:12]
        changes = git("diff", "--no-ext-diff", "--binary", "HEAD")
    except (OSError, subprocess.CalledProcessError):
        return None
    if changes:
        name += "-dirty-" + hashlib.sha256(changes).hexdigest()[:8]
    overrides = size_overrides()
    return f"{name} with {' '.join(overrides)}" if overrides else name


def duration(seconds: float) -> str:
    minutes = round(seconds / 60)
    if minutes >= 60:
        return f"{minutes // 60} h {minutes % 60} min"
    return f"{minutes} min" if seconds >= 90 else f"{seconds:.0f} s"


@dataclass(frozen=True)
class Attempt:
    """One finished run of a part."""

    revision: str
    started: float  # seconds since 1970
    seconds: float
    passed: int
    failed: int
    skipped: int

    @property
    def succeeded(self) -> bool:
        return self.passed > 0 and self.failed == 0


class Progress:
    """Each part's last attempt and last success, in a file of its own in `folder`."""

    def __init__(self, folder: Path, root: Path) -> None:
        self.folder, self.root = folder, root
        self.revision = revision(root)
        self.changed = False

    def read(self, part: Part) -> dict[str, Attempt]:
        """The attempts `last` and `success`. An unreadable file counts as no attempt."""
        try:
            stored = json.loads((self.folder / f"{part.name}.json").read_text())
            return {key: Attempt(**fields) for key, fields in stored.items()}
        except (OSError, ValueError, TypeError, AttributeError):
            return {}

    def record(self, part: Part, attempt: Attempt) -> None:
        attempts = self.read(part) | {"last": attempt}
        if attempt.succeeded:
            attempts["success"] = attempt
        self.folder.mkdir(parents=True, exist_ok=True)
        new = self.folder / f"{part.name}.new"
        new.write_text(json.dumps({key: asdict(value) for key, value in attempts.items()}))
        new.replace(new.with_suffix(".json"))

    def sources_changed(self) -> bool:
        """Stays true after a change is undone, because a part may have built it."""
        self.changed = self.changed or revision(self.root) != self.revision
        return self.changed

    def current(self, part: Part) -> Attempt | None:
        """The part's last attempt, if it tested this revision."""
        last = self.read(part).get("last")
        return last if last and last.revision == self.revision else None

    def success(self, part: Part) -> Attempt | None:
        """The same, if it succeeded."""
        attempt = self.current(part)
        return attempt if attempt and attempt.succeeded else None

    def stalest_first(self, parts: list[Part]) -> list[Part]:
        """Parts that have already run on this revision come last, so that a part that keeps
        failing does not take the start of every short run."""

        def key(part: Part) -> tuple[bool, float]:
            success = self.read(part).get("success")
            return self.current(part) is not None, success.started if success else 0

        return sorted(parts, key=key)

    def summary(self, parts: list[Part]) -> list[str]:
        if self.revision is None:
            return ["No progress is recorded, because git cannot identify the sources."]
        lines = []
        for part in self.stalest_first([part for part in parts if not self.success(part)]):
            attempt, success = self.current(part), self.read(part).get("success")
            state = "not run" if attempt is None else "FAILED" if attempt.failed else "skipped"
            earlier = f"last passed on {success.revision}" if success else "never passed"
            lines.append(f"  {part.name:<22} {state:<8} {earlier}")
        if lines:
            lines.insert(0, f"Not yet passed on {self.revision}:")
        done = {part.name: success for part in parts if (success := self.success(part))}
        if partial := [f"{name} ({a.skipped})" for name, a in done.items() if a.skipped]:
            lines.append("Passed with skipped checks: " + ", ".join(partial))
        total = duration(sum(attempt.seconds for attempt in done.values()))
        count = f"{len(done)} of {len(parts)} parts have passed on {self.revision}"
        return [*lines, f"{count}; their times add up to {total}."]
