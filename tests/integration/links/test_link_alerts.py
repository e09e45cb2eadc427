"""The shipped link alerts, evaluated by promtool in simulated time on a real broker's samples."""


import pytest
from alert_rules import check_alerts
from harness import comes_to, free_ports, http_get
from link_clusters import PATIENCE, Link, Site, numbered

pytestmark = pytest.mark.slow

FIRING = 'count by (alertname, link) (ALERTS{alertname=~"FlotillaLink.*", alertstate="firing"})'


def scrape(port, *wanted):
    """The link's samples by series, once there is a line with each of the texts."""

    def page():
        lines = http_get(f"127.0.0.1:{port}", "/metrics", PATIENCE).splitlines()
        return [line for line in lines if line.startswith("flotilla_link_")]

    lines = comes_to(page, lambda got: all(text in "\n".join(got) for text in wanted), PATIENCE)
    return dict(line.rsplit(" ", 1) for line in lines)


@pytest.fixture(scope="module")
def samples(build, first_port):
    admin = free_ports(first_port + 120, 1)
    with (
        Site(build, 1, first_port + 100) as source,
        Site(build, 1, first_port + 110, f"admin.listener=127.0.0.1:{admin}") as destination,
    ):
        link = Link("east", source, destination)
        source.topic("east", numbered(0, 3))
        link.create()
        link.catch_up("east")
        healthy = scrape(admin, '"mirroring"} 1', "lag_seconds", "sync_age_seconds")
        link.pause("east")
        source.write("east", numbered(3, 10))
        source.run("topic trim east --before end --yes")
        link.run("resume")
        skipped = scrape(admin, 'skipped_offsets{link="east",topic="east"} 7')
        source.run("topic delete east --yes")
        faulted = scrape(admin, '"faulted"} 1')
    return {"healthy": healthy, "skipped": skipped, "faulted": faulted}


def timeline(pages, growing):
    """A page for each minute. Of the ages, only the one called `growing` advances."""

    def value(series, minute):
        name = series.partition("{")[0]
        if name.endswith("_seconds"):
            return str(60 * minute if name == growing else 0)
        return pages[minute].get(series, "_")

    return [
        {"series": series, "values": " ".join(value(series, i) for i in range(len(pages)))}
        for series in pages[0]
    ]


def expectation(minute, alerts):
    labels = [f'{{alertname="FlotillaLink{name}", link="east"}}' for name in alerts.split()]
    expected = [{"labels": each, "value": 1} for each in labels]
    return {"expr": FIRING, "eval_time": f"{minute}m", "exp_samples": expected}


@pytest.mark.parametrize(
    ("minutes", "growing", "firing"),
    [
        ({"healthy": 80}, None, {20: "", 79: ""}),
        ({"healthy": 12}, "flotilla_link_lag_seconds", {10: "", 11: "Lags"}),
        ({"healthy": 12}, "flotilla_link_sync_age_seconds", {10: "", 11: "NotSyncing"}),
        ({"healthy": 5, "faulted": 2, "skipped": 1}, None, {5: "", 6: "Faulted", 7: ""}),
        ({"healthy": 70, "skipped": 70}, None, {74: "", 75: "SkippedRecords", 131: ""}),
        ({"skipped": 70}, None, {5: "SkippedRecords", 61: ""}),
    ],
    ids=["healthy", "lags", "not-syncing", "faulted", "skipped", "skipped-by-a-new-link"],
)
def test_link_alerts(flotilla, samples, tmp_path, minutes, growing, firing):
    pages = [samples[state] for state, count in minutes.items() for _ in range(count)]
    case = {
        "interval": "1m",
        "input_series": timeline(pages, growing),
        "promql_expr_test": [expectation(*each) for each in firing.items()],
    }
    check_alerts(flotilla, tmp_path, case)
