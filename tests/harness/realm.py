"""A realm of Kerberos of its own: its database and keys in a folder, its KDC a child
process on loopback. Nothing of it is the system's."""

import os
import subprocess

from harness import die_with_parent, expect, run, until

REALM = "EXAMPLE.COM"

CLIENTS = """[libdefaults]
 default_realm = %(realm)s
 dns_lookup_kdc = false
 dns_lookup_realm = false
 dns_canonicalize_hostname = false
 rdns = false
 udp_preference_limit = 1
 clockskew = %(skew)d
[realms]
 %(realm)s = {
  kdc = 127.0.0.1:%(port)d
 }
[domain_realm]
 localhost = %(realm)s
"""

KDC = """[kdcdefaults]
 kdc_listen = 127.0.0.1:%(port)d
 kdc_tcp_listen = 127.0.0.1:%(port)d
[realms]
 %(realm)s = {
  database_name = %(folder)s/principal
  key_stash_file = %(folder)s/stash
  acl_file = %(folder)s/acl
  max_life = 1d
 }
[logging]
 kdc = FILE:%(folder)s/kdc.log
"""


class Realm:
    """`skew`: seconds that clocks may differ for those who have its config."""

    def __init__(self, folder, port, skew=300):
        self.folder, self.port = folder, port
        os.makedirs(folder, exist_ok=True)
        self.config = self.path("krb5.conf")
        names = {"realm": REALM, "port": port, "folder": folder, "skew": skew}
        for path, text in ((self.config, CLIENTS), (self.path("kdc.conf"), KDC)):
            with open(path, "w") as f:
                f.write(text % names)
        self.env = {**os.environ, "KRB5_CONFIG": self.config}
        self.env["KRB5_KDC_PROFILE"] = self.path("kdc.conf")
        run(["kdb5_util", "create", "-s", "-r", REALM, "-P", "master"], env=self.env)
        self.kdc = None

    def path(self, name):
        return os.path.join(self.folder, name)

    def start(self):
        self.kdc = subprocess.Popen(
            ["krb5kdc", "-n", "-r", REALM],
            env=self.env,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            preexec_fn=die_with_parent,
        )
        self.keytab("probe")
        until(lambda: self.ticket("probe", check=False), lambda: "the KDC gives no ticket", 20)

    def stop(self):
        if self.kdc is not None:
            self.kdc.terminate()
            self.kdc.wait(20)
            self.kdc = None

    def keytab(self, name, file=None):
        """Who is called `name` (kafka/localhost) is made, and its key goes to a file."""
        path = self.path(file or name.replace("/", "-") + ".keytab")
        for command in ("addprinc -randkey", "ktadd -k " + path):
            run(["kadmin.local", "-r", REALM, "-q", "%s %s" % (command, name)], env=self.env)
        return path

    def ticket(self, name, cache=None, life="1h", service=None, check=True):
        """The file with a new ticket of `name`, and one for a service; None: there is
        none."""
        path = self.path("%s.ticket" % (cache or name))
        keytab = self.path(name.partition("/")[0] + ".keytab")
        commands = [["kinit", "-k", "-t", keytab, "-l", life, "-c", path, name]]
        if service is not None:
            commands.append(["kvno", "-q", "-c", path, service])
        for command in commands:
            done = subprocess.run(command, env=self.env, capture_output=True)
            if done.returncode != 0 and not check:
                return None
            expect(done.returncode == 0, done.stderr.decode())
        return path

    def as_user(self, name, **more):
        """The environment of somebody who has a ticket."""
        return {**self.env, "KRB5CCNAME": "FILE:" + self.ticket(name, **more)}
