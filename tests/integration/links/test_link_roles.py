"""Roles across a link, and in a backup, with real clusters of this release and of earlier ones."""

import os
import subprocess
from pathlib import Path

import pytest
from harness import ROOT, comes_to, free_ports
from link_clusters import Link, Site, numbered
from release import release
from wire_client import WireClient

PASSWORD = "role-s3cret"
USER, LITERAL, ALL, ALLOW = 7, 3, 2, 3


def secured(build: str, first_port: int, *settings: str) -> Site:
    """The test uses the open listener as a super user, and the other one as a member."""
    port = free_ports(first_port, 3)
    return Site(
        build,
        1,
        port,
        f"listeners=PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{port + 2}",
        "sasl.enabled.mechanisms=SCRAM-SHA-256",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS;Role:admins",
        *settings,
    )


def previous(build: str) -> str:
    return str(release(os.path.relpath(build, ROOT), "0.5.0"))


def read_as(site: Site, user: str, topic: str, status: int = 0) -> str:
    login = (
        f"-b 127.0.0.1:{site.port + 2} -X security.protocol=SASL_PLAINTEXT"
        f" -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username={user} -X sasl.password={PASSWORD}"
    )
    return str(site.run(f"consume {topic} -e {login}", status).stdout)


def stored(site: Site) -> set[tuple[str, str]]:
    """The resource name and principal of each ACL, with the memberships."""
    anything = {"resource_name_filter": None, "principal_filter": None, "host_filter": None}
    anything_else = "resource_type_filter", "pattern_type_filter", "operation", "permission_type"
    response = WireClient(site).request(
        "describe_acls", 3, **anything, **dict.fromkeys(anything_else, 1)
    )
    return {(r["resource_name"], a["principal"]) for r in response["resources"] for a in r["acls"]}


def store_without_meaning(old: Site, topic: str) -> None:
    """In 0.5.0, these look like a member and an ACL of the role `x`, but match nobody."""
    common = {"resource_pattern_type": LITERAL, "host": "*", "operation": ALL}
    creations = [
        {"resource_type": kind, "resource_name": name, "principal": principal, **common}
        | {"permission_type": ALLOW}
        for kind, name, principal in ((USER, "Role:x", "User:eve"), (2, topic, "Role:x"))
    ]
    results = WireClient(old).request("create_acls", 3, creations=creations)["results"]
    assert [result["error_code"] for result in results] == [0, 0]
    comes_to(lambda: stored(old), lambda acls: len(acls) == 2)


def add_roles(site: Site, topic: str) -> None:
    site.topic(topic, numbered(0, 3))
    site.run("role add billing ann eve Group:Finance --yes")
    site.run("role add banned eve --yes")
    site.run(f"acl allow Role:billing read topic:{topic}")
    site.run(f"acl deny Role:banned read topic:{topic}")


def create_users(site: Site) -> None:
    for user in "ann", "eve":
        site.call(f"user create {user}", stdin=PASSWORD.encode())


@pytest.mark.slow
@pytest.mark.parametrize("cutover", ["failover", "promote"])
def test_a_member_reads_after_a_cutover(build: str, port: int, cutover: str) -> None:
    with secured(build, port) as source, secured(build, port + 10) as destination:
        add_roles(source, "bills")
        source.run("role add admins eve --yes")
        source.run("acl allow Role:admins read topic:bills")
        source.run("role add unrelated 'Group:Human Resources' --yes")
        create_users(destination)
        link = Link("bills", source, destination)
        link.create("--sync-acls")
        link.catch_up("bills")
        link.wait(lambda status: "role:admins" in str(status) and "super.users" in str(status))
        report = link.json("promote --dry-run")
        assert [row["fix"] for row in report["differences"] if "role" in row["fix"].lower()] == [
            "flotilla role add admins User:eve",
            "flotilla role add unrelated 'Group:Human Resources'",
        ]
        assert "super.users" in link.run("promote --dry-run").stdout
        if cutover == "failover":
            source.end(1)
        link.run(f"{cutover} --yes")
        assert read_as(destination, "ann", "bills") == "0\n1\n2\n"
        assert read_as(destination, "eve", "bills", status=1) == ""
        assert ("Role:billing", "Group:Finance") in stored(destination)


def test_roles_survive_a_backup(build: str, port: int, tmp_path: Path) -> None:
    with secured(build, port) as source, secured(build, port + 10) as target:
        add_roles(source, "bills")
        create_users(source)
        source.run(f"backup create {tmp_path}/all")
        target.run(f"backup restore {tmp_path}/all --topic bills --as copy")
        assert stored(target) == set()
        source.run("role add admins root --yes")
        source.run(f"backup create {tmp_path}/more")
        target.run("role add billing bob")
        target.run("acl allow Role:billing read topic:secrets")
        warnings = target.run(f"backup restore {tmp_path}/more --dry-run").stderr
        assert "makes User:root a super user" in warnings and "read no groups" in warnings
        assert "members of role billing also get its ACLs" in warnings
        target.run("role remove billing bob")
        risks = target.json(f"backup restore {tmp_path}/more --dry-run")["risks"]
        assert "allow read topic:secrets" in str(risks)
        target.run("role delete billing --yes")
        source.run("role delete admins --yes")

        result = target.json(f"backup restore {tmp_path}/all")
        assert "risks" not in result
        assert (result["acls"], result["role_members"]) == (2, 4)
        assert stored(target) == stored(source)
        assert read_as(target, "ann", "bills") == "0\n1\n2\n"
        assert read_as(target, "eve", "bills", status=1) == ""


def test_backup_format_3_is_that_of_its_release(build: str, port: int, tmp_path: Path) -> None:
    """Each release restores the other's snapshot, as after an upgrade and after a rollback."""
    with secured(release(build, "0.6.0"), port) as old, secured(build, port + 10) as new:
        add_roles(old, "bills")
        create_users(old)
        old.run(f"backup create {tmp_path}/by-old")
        new.run(f"backup restore {tmp_path}/by-old")
        assert stored(new) == stored(old)
        new.run(f"backup create {tmp_path}/by-new")
        for folder in "by-old", "by-new":
            (manifest,) = tmp_path.glob(f"{folder}/snapshots/*")
            assert manifest.read_bytes().startswith(b"FLOTBKUP\0\3")
        with secured(release(build, "0.6.0"), port + 20) as rolled_back:
            rolled_back.run(f"backup restore {tmp_path}/by-new")
            for site in new, rolled_back:
                assert read_as(site, "ann", "bills") == "0\n1\n2\n"
                assert read_as(site, "eve", "bills", status=1) == ""


@pytest.mark.slow
def test_acls_of_the_previous_release_make_no_members(
    build: str, port: int, flotilla: Path, tmp_path: Path
) -> None:
    with secured(previous(build), port) as old, secured(build, port + 10) as new:
        old.topic("bills", numbered(0, 3))
        store_without_meaning(old, "bills")
        link = Link("bills", old, new)
        link.create("--sync-acls")
        link.catch_up("bills")
        assert "role add" not in link.run("promote --dry-run").stdout
        link.run("promote --yes")
        assert stored(new) == {("bills", "Role:x")}

        old.run(f"backup create {tmp_path}/by-old")
        old.binary = str(flotilla)
        old.run(f"backup create {tmp_path}/by-new")
        for folder in "by-old", "by-new":
            new.run("topic delete bills --yes")
            warnings = new.run(f"backup restore {tmp_path}/{folder}").stderr
            assert "User:eve on user:Role:x, are not restored" in warnings
            assert "name a role, such as Role:x" in warnings
            assert stored(new) == {("bills", "Role:x")}


@pytest.mark.slow
def test_roles_are_not_restored_to_the_previous_release(
    build: str, port: int, flotilla: Path, tmp_path: Path
) -> None:
    with secured(previous(build), port) as old, secured(build, port + 10) as new:
        add_roles(new, "bills")
        new.run(f"backup create {tmp_path}")
        by_old = subprocess.run(old.command(f"backup restore {tmp_path}"), capture_output=True)
        assert by_old.returncode != 0 and b"needs a newer release" in by_old.stderr
        old.binary = str(flotilla)
        assert "The snapshot has roles" in old.run(f"backup restore {tmp_path}", 4).stderr
        assert old.json("topic list") == []
        old.run(f"backup restore {tmp_path} --topic bills")
        assert old.values("bills") == numbered(0, 3) and stored(old) == set()


@pytest.mark.slow
def test_a_destination_gets_members_once_it_is_finalized(
    build: str, port: int, flotilla: Path
) -> None:
    with secured(build, port) as source, secured(previous(build), port + 10) as destination:
        destination.binary = str(flotilla)
        destination.end(1)
        destination.restart(1)
        destination.healthy()
        add_roles(source, "bills")
        source.run("acl allow 'User:*' read topic:bills")
        create_users(destination)
        link = Link("bills", source, destination)
        link.create("--sync-acls")
        link.catch_up("bills")
        link.wait(lambda status: "`allow User:* read topic:bills`, are held back" in str(status))
        assert read_as(destination, "eve", "bills", status=1) == ""
        rows = link.json("promote --dry-run")["differences"]
        assert next(r["fix"] for r in rows if r["kind"] == "role") == "flotilla cluster finalize"
        destination.run("cluster finalize --yes")
        link.run("promote --yes")
        assert stored(destination) == stored(source)
        assert read_as(destination, "eve", "bills", status=1) == ""
