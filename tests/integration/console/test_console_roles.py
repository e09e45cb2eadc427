"""The Roles page, and roles on the Users and ACLs pages."""

import os
from pathlib import Path

import pytest
from console_cluster import ConsoleCluster, http
from console_page import Console
from harness import ROOT
from members import Members
from playwright.sync_api import Browser, expect
from release import release


def test_a_role_gets_members_and_acls(console: Console, cluster: ConsoleCluster) -> None:
    def may_describe() -> bool:
        return bool(cluster.http("/v1/permission", user="clerk").body["allowed"])

    cluster.add_user("clerk")
    console.open("roles")
    console.click("Add member")
    console.fill({"Role": "audit/eu", "Name": "*"})
    expect(console.dialog).to_contain_text("cannot be another role or *")
    expect(console.button("Add member", console.dialog)).to_be_disabled()
    console.field("Type").select_option("Group in a token")
    console.fill({"Name": "Finance EU"})
    console.confirm()
    console.row("audit/eu").get_by_role("link").click()

    console.click("Create ACLs")
    console.field("Resource type").select_option("Cluster")
    console.field("Describe").check()
    expect(console.dialog).to_contain_text("Allow Describe on the cluster for Role:audit/eu")
    console.confirm()
    assert not may_describe()
    console.click("Add member")
    console.fill({"Name": "clerk"})
    expect(console.dialog).to_contain_text("1 Allow ACL and 0 Deny ACLs")
    console.confirm()
    names = console.region("Members").locator("td:first-child")
    expect(names).to_have_text(["Group:Finance EU", "User:clerk"])
    assert may_describe()

    console.open("acls?q=audit/eu")
    expect(console.rows.locator("td:first-child")).to_have_text(["Role:audit/eu"])
    console.log_in("clerk")
    console.open("users")
    console.page.reload()
    console.row("clerk").get_by_role("link", name="audit/eu").click()
    for button in "Add member", "Remove", "Create ACLs":
        expect(console.button(button)).to_be_disabled()

    console.log_in("admin")
    console.page.reload()
    for member in "User:clerk", "Group:Finance EU":
        console.click("Remove", console.row(member))
        console.confirm()
        expect(console.row(member)).to_have_count(0)
    assert not may_describe()
    console.click("Delete")
    console.confirm()
    console.open("roles")
    console.shows("No roles")


@pytest.mark.slow
def test_roles_wait_for_finalization(
    browser: Browser, build: str, flotilla: Path, port: int
) -> None:
    address = f"127.0.0.1:{port + 30}"
    settings = [
        f"http.listener={address}",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS",
    ]
    with Members(release(os.path.relpath(build, ROOT), "0.5.0"), 1, port, settings) as single:
        single.binary = str(flotilla)
        single.end(1)
        single.restart(1)
        single.healthy()
        console = Console(browser, f"http://{address}")
        console.open("roles")
        console.shows("Roles are not available yet")
        expect(console.button("Add member")).to_have_count(0)
        response = http(address, "/v1/roles", {"role": "r", "member": "ann"})
        assert response.status == 400 and "cluster finalize" in response.body["message"]
        single.call("cluster finalize --yes")
        console.shows("No roles")
        console.page.context.close()
        assert console.problems == []
