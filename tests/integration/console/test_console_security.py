"""Logins, users, ACLs and quotas."""

from confluent_kafka.admin import AdminClient
from console_cluster import PASSWORD
from playwright.sync_api import expect


def test_login_keeps_the_link_and_ends_with_the_user(visitor, cluster):
    def log_in(password):
        visitor.page.get_by_label("User name").fill("guest")
        visitor.page.get_by_label("Password").fill(password)
        visitor.click("Log in")

    cluster.add_user("guest")
    visitor.open("audit")
    log_in("wrong")
    expect(visitor.main.get_by_role("alert")).to_be_visible()
    log_in(PASSWORD)
    visitor.shows("Permission denied")  # navigating before the reload would cancel it
    visitor.shows("Audit log")
    for path in "users", "roles", "acls", "quotas", "moves", "clients", "topics/x", "groups/x":
        visitor.open(path)
        visitor.shows("Permission denied")
    visitor.open("")
    visitor.shows("You have no permission to see anything in this cluster")
    visitor.open("topics")
    visitor.click("Log out", visitor.page)
    log_in(PASSWORD)
    visitor.shows("You are the user guest")
    cluster.call("user delete guest --yes")
    visitor.shows("Your session has ended")


def test_a_user_with_acls_and_a_quota(console, cluster):
    cluster.topic("team.events")
    console.open("users")
    console.click("Create user")
    console.fill({"Name": "team", "Password": PASSWORD})
    console.confirm()
    console.row("team").get_by_role("link").click()
    console.click("Create ACLs")
    console.fill({"Principal": "team", "Resource name": "team."})
    console.field("Pattern").select_option("Prefixed")
    console.field("Read").check()
    console.field("Write").check()
    expect(console.dialog).to_contain_text("Allow Read, Write on every topic that starts with")
    console.confirm()
    for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
        assert [*AdminClient(cluster.login("team", mechanism)).list_topics(timeout=60).topics] == [
            "team.events"
        ]
    console.click("Delete", console.row("Write"))
    console.confirm()
    expect(console.rows.locator("td:nth-child(3)")).to_have_text(["Read"])

    console.open("quotas")
    console.click("Set quota")
    console.fill({"User": "team", "Client id": "<default>", "Limit": "2097152"})
    console.confirm()
    expect(console.cell("team", "Limit")).to_have_text("2 MiB/s")
    assert b"2097152" in cluster.call("quota get -o json")
    console.click("Delete")
    console.confirm()
    console.shows("No quotas")

    console.open("users")
    console.click("Delete", console.row("team"))
    console.confirm()
    expect(console.row("team")).to_have_count(0)


def test_controls_follow_permissions_and_rejections_name_them(visitor, cluster):
    cluster.topic("vault", ["entry"])
    cluster.commit("auditors", "vault", 0)
    for operation, resource in (
        ("read", "topic:vault"),
        ("describe-configs", "topic:vault"),
        ("describe", "group:auditors"),
        ("describe", "cluster"),
        ("describe-configs", "cluster"),
        ("all", "topic:scratch*"),
    ):
        cluster.call(f"acl allow viewer {operation} {resource}")
    cluster.add_user("viewer")
    visitor.log_in("viewer")
    for path, button, operation, resource in (
        ("topics/vault", "Produce record", "Write", "topic “vault”"),
        ("topics/vault", "Delete topic", "Delete", "topic “vault” or on the cluster"),
        ("topics/vault/partitions", "Add partitions", "Alter", "topic “vault”"),
        ("topics/vault/settings", "Edit retention.ms", "AlterConfigs", "topic “vault”"),
        ("groups/auditors", "Reset offsets", "Read", "group “auditors”"),
        ("brokers/1", "Drain", "AlterConfigs", "cluster"),
        ("acls", "Create ACLs", "Alter", "cluster"),
        ("quotas", "Set quota", "AlterConfigs", "cluster"),
    ):
        visitor.open(path)
        expect(visitor.button(button)).to_be_disabled()
        expect(visitor.button(button)).to_have_accessible_description(
            f"Your user needs the {operation} permission on the {resource}."
        )
    visitor.open("topics")
    visitor.click("Create topic")
    visitor.fill({"Name": "other"})
    assert "the Create permission on the topic “other”" in visitor.submit()
    visitor.fill({"Name": "scratch"})
    visitor.confirm()
    visitor.open("topics/vault?record=0:0")
    visitor.click("Resend")
    assert "the Write permission on the topic “vault”" in visitor.submit()
    visitor.fill({"Topic": "scratch"})
    visitor.confirm()
    expect(visitor.button("Resend")).to_be_enabled()
