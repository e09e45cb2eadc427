#!/usr/bin/env python3
"""The Debian package in the life of a machine: installed, run by systemd, upgraded,
removed, purged.
    tests/packaging/deb_test.py PACKAGE
The machine is this one with a layer of its own over its disk, its own network and
its own systemd; nothing of it is left. The last line is "N passed, M failed"."""

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

from harness import Failed, Report, expect, run, until

UNIT = "/lib/systemd/system/flotilla.service"
DATA = "/var/lib/flotilla"
CONFIG = "/etc/flotilla/server.properties"
LIBC = re.compile(r"linux-vdso|ld-linux|libc\.so|libm\.so")
DEVICES = "null zero full random urandom tty"
SHARED = "/mnt"  # a folder of the outer machine
LIMIT_S = 300
DRIVER = """[Unit]
Description=the checks, from within
[Service]
Type=oneshot
Environment=HOME=/root "PATH=%s"
StandardOutput=file:/mnt/report
StandardError=file:/mnt/report
ExecStart=%s
ExecStopPost=/usr/bin/touch /mnt/done
"""


def sh(command, **more):
    return run(shlex.split(command), **more).decode().strip()


# ---- from without ------------------------------------------------------------
def boot(package, scratch):
    """In new namespaces, as their first process: becomes the machine's systemd."""
    os.mkdir(scratch + "/machine")
    sh("mount -t tmpfs tmpfs %s/machine" % scratch)
    os.chdir(scratch + "/machine")
    for name in ("root", "new", "work"):
        os.mkdir(name)
    sh("mount -t overlay overlay -o lowerdir=/,upperdir=new,workdir=work root")
    os.chdir("root")
    for kind, where in (("proc", "proc"), ("sysfs", "sys"), ("cgroup2", "sys/fs/cgroup"),
                        ("tmpfs", "run"), ("tmpfs", "dev")):
        sh("mount -t %s %s %s" % (kind, kind, where))
    for name in DEVICES.split():
        open("dev/" + name, "w").close()
        sh("mount --bind /dev/%s dev/%s" % (name, name))
    for kind, where in (("devpts", "dev/pts"), ("tmpfs", "dev/shm")):
        os.mkdir(where)
        sh("mount -t %s %s %s" % (kind, kind, where))
    os.symlink("pts/ptmx", "dev/ptmx")
    sh("mount --bind %s/shared .%s" % (scratch, SHARED))
    sh("cp %s run/flotilla.deb" % shlex.quote(package))
    # where this machine forbids services, or makes an index of manuals
    sh("rm -f usr/sbin/policy-rc.d var/lib/man-db/auto-update")
    # a start empties /tmp, where these very files may be
    os.makedirs("etc/tmpfiles.d", exist_ok=True)
    sh("ln -sf /dev/null etc/tmpfiles.d/tmp.conf")
    command = shlex.join([sys.executable, os.path.abspath(__file__)])
    with open("etc/systemd/system/checks.service", "w") as f:
        f.write(DRIVER % (os.environ["PATH"], command))
    sh("ip link set lo up")
    sh("mount --make-rprivate /")
    os.mkdir("outer")
    sh("pivot_root . outer")
    os.chdir("/")
    sh("umount -l /outer")
    os.execve("/lib/systemd/systemd", ["systemd", "--system", "--unit=checks.service"],
              {"container": "unshare"})


def outside(package):
    spaces = "unshare --mount --net --pid --cgroup --ipc --uts --fork --kill-child"
    with tempfile.TemporaryDirectory(prefix="flotilla-deb-") as scratch:
        shared = scratch + "/shared"
        os.mkdir(shared)
        me = [sys.executable, os.path.abspath(__file__), os.path.abspath(package), scratch]
        with open(scratch + "/log", "w+") as log:
            machine = subprocess.Popen(shlex.split(spaces) + me, stdout=log, stderr=log)
            try:
                until(lambda: machine.poll() is not None or os.path.exists(shared + "/done"),
                      lambda: "the machine does not come to its end", LIMIT_S)
            finally:
                machine.kill()
                machine.wait()
                log.seek(0)
                said = log.read()
                if os.path.exists(shared + "/report"):
                    with open(shared + "/report") as f:
                        said = f.read()
                print(said, end="", flush=True)
    return 0 if re.search(r"^[1-9]\d* passed, 0 failed$", said, re.M) else 1


# ---- from within -------------------------------------------------------------
def asked(what, unit="flotilla"):
    return sh("systemctl %s %s" % (what, unit), status=None)


def edit(change):
    with open(CONFIG) as f:
        text = change(f.read())
    with open(CONFIG, "w") as f:
        f.write(text)


def lintian():
    sh("lintian --allow-root --fail-on error,warning /run/flotilla.deb", timeout=LIMIT_S)


def install():
    sh("dpkg -i /run/flotilla.deb")
    expect(asked("is-enabled") == "disabled", asked("is-enabled"))
    expect(asked("is-active") == "inactive", asked("is-active"))
    owner = sh("stat -c '%U:%G %a' " + DATA)
    expect(owner == "flotilla:flotilla 750", owner)
    expect(os.listdir(DATA) == [], "data before a start")
    for path in ("/usr/share/man/man1/flotilla.1.gz", "/usr/share/doc/flotilla/copyright"):
        expect(os.path.exists(path), path)


def libraries():
    others = [line for line in sh("ldd /usr/bin/flotilla").split("\n") if not LIBC.search(line)]
    expect(not others, "\n".join(others))


def unit():
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", UNIT], capture_output=True)
    expect(b"flotilla" not in done.stderr, done.stderr.decode())
    said = sh("systemd-analyze security --no-pager --threshold=25 flotilla")
    return said.split("\n")[-1]


def serve():
    sh("systemctl start flotilla")
    status = asked("show -P StatusText")
    expect(status.startswith("Serving clients at "), status)
    sh("flotilla topic create orders")
    sh("flotilla produce orders", stdin=b"one\ntwo\n")
    expect(sh("flotilla consume orders -e") == "one\ntwo", "records")
    sh("flotilla cluster health --local")
    expect("msg=\"ready" in sh("journalctl -u flotilla"), "no log in the journal")
    return status


def reload():
    edit(lambda text: text + "message.max.bytes=5000\n")
    sh("systemctl reload flotilla")

    def value():
        told = sh("flotilla config get -n 1 --all -o json message.max.bytes")
        return json.loads(told)[0]["value"]

    until(lambda: value() == "5000", value)


def readable_password():
    """The service sees /etc as it would see a container's secrets: read-only."""
    line = "ssl.key.password=hush\n"
    edit(lambda text: text + line)
    sh("systemctl restart flotilla")
    edit(lambda text: text.replace(line, ""))

    def log():
        return sh("journalctl -u flotilla")

    until(lambda: "chmod o= FILE): " + CONFIG in log(), log)


def upgrade():
    before = asked("show -P MainPID")
    sh("dpkg -i /run/flotilla.deb")
    expect(asked("show -P MainPID") == before != "0", "it was restarted")
    with open(CONFIG) as f:
        expect("message.max.bytes=5000" in f.read(), "the configuration is replaced")


def bundle():
    said = subprocess.run(["flotilla", "debug", "bundle", "-o", "/run/bundle.tar.gz"],
                          capture_output=True, text=True).stderr
    expect(said == "nothing is missing\n", said)


def remove():
    sh("dpkg -r flotilla")
    expect(asked("is-active") == "inactive", asked("is-active"))
    expect(os.path.exists(CONFIG) and os.path.exists(DATA + "/data/meta.properties"), "lost")
    expect(not os.path.exists("/usr/bin/flotilla"), "still there")


def again():
    sh("dpkg -i /run/flotilla.deb")
    expect(asked("is-active") == "inactive", asked("is-active"))
    sh("systemctl start flotilla")
    expect(sh("flotilla consume orders -e") == "one\ntwo", "records")
    sh("systemctl stop flotilla")


def wait():
    """A started service, though the cluster cannot form yet."""
    seeds = "seeds=127.0.0.1:9093,127.0.0.1:9999\nlog.dirs=%s/other\n" % DATA
    edit(lambda text: text + seeds)
    sh("systemctl start flotilla")
    status = asked("show -P StatusText")
    expect(status.startswith("Not ready yet: ") and "9999" in status, status)
    return status


def purge():
    sh("dpkg -P flotilla")
    expect(asked("is-active") == "inactive", asked("is-active"))
    left = [path for path in (DATA, os.path.dirname(CONFIG), UNIT) if os.path.exists(path)]
    expect(not left, repr(left))


def inside():
    report = Report()
    report.suite("package")
    for name, check in (
        ("lintian", lintian),
        ("installed: neither enabled nor started", install),
        ("the binary needs libc alone", libraries),
        ("systemd understands the unit, and keeps it apart", unit),
        ("started by systemd it serves", serve),
        ("systemctl reload changes what can be changed", reload),
        ("debug bundle finds all of it", bundle),
        ("a password that others can read is warned of", readable_password),
        ("an upgrade does not restart the broker", upgrade),
        ("removed: stopped; configuration and data stay", remove),
        ("installed again it has its data", again),
        ("started while it waits for its seeds, and says so", wait),
        ("purged: stopped; configuration and data are gone", purge),
    ):
        report.check(name, check)
    return report.finish()


if __name__ == "__main__":
    try:
        if len(sys.argv) == 1:
            sys.exit(inside())
        sys.exit(outside(sys.argv[1]) if len(sys.argv) == 2 else boot(*sys.argv[1:]))
    except Failed as e:
        sys.exit("failed: %s" % e)
