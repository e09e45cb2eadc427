"""The saved results: for each row and system, the setup and the figures of every round."""

import json


class Results:
    def __init__(self, path):
        self.path = path
        self.rows = json.loads(path.read_text()) if path.exists() else {}
        self.replaced = set()

    def add(self, row, system, setup, figures):
        """Saves a round, whose figures are empty if it failed.

        The first round replaces what an earlier invocation saved for this row and system.
        """
        if (row, system) not in self.replaced:
            self.replaced.add((row, system))
            self.rows.setdefault(row, {})[system] = {"setup": setup, "rounds": []}
        self.rows[row][system]["rounds"].append(figures)
        self.path.parent.mkdir(parents=True, exist_ok=True)
        new = self.path.with_suffix(".new")
        new.write_text(json.dumps(self.rows, indent=1))
        new.replace(self.path)

    def values(self, row, system, figure):
        """One value for each planned round; None if the round failed or never ran."""
        if not (entry := self.rows.get(row, {}).get(system)):
            return []
        values = [figures.get(figure) for figures in entry["rounds"]]
        return values + [None] * (entry["setup"]["rounds"] - len(values))

    def has_succeeded(self, row, system):
        return any(self.rows[row][system]["rounds"])

    def setups(self, rows, systems):
        return [self.rows[row][system]["setup"] for row in rows for system in systems
                if system in self.rows.get(row, {})]
