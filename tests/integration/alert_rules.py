"""Evaluates the shipped alerts with promtool, in simulated time."""

import json
import subprocess
from pathlib import Path

import fetch
from harness import run
from suite_monitoring import unpack_prometheus


def check_alerts(flotilla: str, folder: Path, case: dict[str, object]) -> None:
    """`case` is a test group in promtool's format."""
    (folder / "rules.yml").write_bytes(run([flotilla, "generate", "alerts"]))
    (folder / "test.yml").write_text(json.dumps({"rule_files": ["rules.yml"], "tests": [case]}))
    promtool = fetch.once("prometheus", unpack_prometheus) + "/usr/bin/promtool"
    subprocess.run([promtool, "test", "rules", "test.yml"], cwd=folder, check=True)
