"""MIT's KDC on loopback, and Kerberos logins written out by hand."""
import ctypes
import os
import socket
import struct
import subprocess

from brokers import free_ports
from login import AUTHENTICATE, Login, Refused
from needs import need
from secured import wait_for

MODULE = "com.sun.security.auth.module.Krb5LoginModule"
REALM, PARTNER = "KVORUM.TEST", "PARTNER.TEST"
SERVICE = f"kafka/localhost@{REALM}"
MUTUAL, INTEGRITY = 2, 32


class Kdc:
    """Serves REALM, and PARTNER, whose users can get tickets for the services of REALM. Nothing is looked up in DNS."""

    def __init__(self, directory):
        need("need_packages krb5-user libsasl2-modules-gssapi-mit; need_packages_without_service krb5-kdc krb5-admin-server")
        self.dir, self.config, [port] = directory, directory / "krb5.conf", free_ports(1)
        realms = "".join(f"""
            {realm} = {{
                kdc = 127.0.0.1:{port}
                database_name = {directory}/{realm}.db
                key_stash_file = {directory}/{realm}.stash
                supported_enctypes = aes256-cts-hmac-sha1-96:normal
            }}""" for realm in (REALM, PARTNER))
        text = f"""[libdefaults]
                default_realm = {REALM}
                dns_lookup_kdc = false
                dns_lookup_realm = false
                dns_uri_lookup = false
                dns_canonicalize_hostname = false
                rdns = false
                qualify_shortname = ""
                udp_preference_limit = 1
                default_keytab_name = {directory}/no-default.keytab
                default_client_keytab_name = {directory}/no-default.keytab
            [kdcdefaults]
                kdc_listen = 127.0.0.1:{port}
                kdc_tcp_listen = 127.0.0.1:{port}
            [logging]
                default = FILE:{directory}/kdc.log
            [domain_realm]
                localhost = {REALM}
            [realms]{realms}"""
        self.config.write_text("".join(line.strip() + "\n" for line in text.splitlines()))
        self.variables = {"KRB5_CONFIG": str(self.config), "KRB5_KDC_PROFILE": str(self.config),
                          "KRB5CCNAME": str(directory / "no-tickets"), "PATH": os.environ["PATH"] + ":/usr/sbin"}
        for realm in (REALM, PARTNER):
            self.run("kdb5_util", "-r", realm, "-P", "only-for-tests", "create", "-s")
            self.run("kadmin.local", "-r", realm, "-p", "root", "addprinc", "-pw", "only-for-tests", f"krbtgt/{REALM}@{PARTNER}")
        self.process = subprocess.Popen(["krb5kdc", "-n", "-r", REALM, "-r", PARTNER], env=os.environ | self.variables)
        wait_for(lambda: self.is_listening(port), "the KDC")

    def is_listening(self, port):
        assert self.process.poll() is None, (self.dir / "kdc.log").read_text()
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def run(self, *words):
        result = subprocess.run(words, env=os.environ | self.variables, capture_output=True, text=True, timeout=120, check=False)
        assert result.returncode == 0, result.stderr

    def admin(self, principal, *words):
        self.run("kadmin.local", "-r", principal.split("@")[1], "-p", "root", *words, principal)

    def keytab(self, principal):
        """The principal is created at the first call."""
        path = self.dir / (principal.replace("/", "_") + ".keytab")
        if not path.exists():
            self.admin(principal, "addprinc", "-randkey")
            self.admin(principal, "ktadd", "-k", path)
        return path

    def kinit(self, principal):
        """A ticket cache that has no service ticket yet."""
        keytab = self.keytab(principal)
        cache = keytab.with_suffix(".tickets")
        self.run("kinit", "-k", "-t", keytab, "-c", cache, principal)
        return cache

    def jaas(self, principal, keytab=None):
        return f'{MODULE} required useKeyTab=true storeKey=true keyTab="{keytab or self.keytab(principal)}" principal="{principal}";'


class Buffer(ctypes.Structure):
    _fields_ = (("size", ctypes.c_size_t), ("data", ctypes.c_void_p))


class Initiator:
    """A context of MIT's GSSAPI library. The environment must name the KDC's configuration."""

    def __init__(self, cache, service=SERVICE, flags=MUTUAL):
        self.library, self.flags = ctypes.CDLL("libgssapi_krb5.so.2"), flags | INTEGRITY
        self.context, self.name = ctypes.c_void_p(), ctypes.c_void_p()
        self.call("gss_krb5_ccache_name", str(cache).encode(), None)
        self.call("gss_import_name", service.encode(), None, ctypes.byref(self.name), buffers=True)

    def call(self, function, *arguments, buffers=False):
        def convert(value):
            return ctypes.byref(Buffer(len(value), ctypes.cast(value, ctypes.c_void_p))) if buffers and isinstance(value, bytes) else value
        minor = ctypes.c_uint32()
        major = getattr(self.library, function)(ctypes.byref(minor), *map(convert, arguments))
        assert major >> 16 == 0, (function, major, minor.value)

    def output_of(self, function, before, after=()):
        output = Buffer()
        self.call(function, *before, ctypes.byref(output), *after, buffers=True)
        return ctypes.string_at(output.data, output.size) if output.size else b""

    def step(self, token=b""):
        return self.output_of("gss_init_sec_context", (None, ctypes.byref(self.context), self.name, None, self.flags, 0, None, token, None),
                              (None, None))

    def wrap(self, message):
        return self.output_of("gss_wrap", (self.context, 0, 0, message, None))

    def unwrap(self, token):
        return self.output_of("gss_unwrap", (self.context, token), (None, None))


class KerberosLogin(Login):
    def __init__(self, connection, version=1):
        super().__init__(connection, "GSSAPI", version)
        self.sent = []

    def send(self, token, last=False):
        self.sent.append(token)
        message = struct.pack(">i", len(token)) + token
        if self.version == 0:
            self.connection.send_raw(message)
            return b"" if last else self.connection.receive_exactly(int.from_bytes(self.connection.receive_exactly(4), "big"))
        response = self.connection.call(AUTHENTICATE, 1, message)
        error, why, reply = response.take(">h"), response.string(), response.bytes(response.take(">i"))
        if error:
            raise Refused(error, why)
        self.lifetime_ms = response.take(">q")
        return bytes(reply)

    def run(self, initiator, choice=b"\1\0\0\0", change=lambda token: token):
        reply = self.send(initiator.step())
        if initiator.flags & MUTUAL:
            reply = self.send(initiator.step(reply))
        assert initiator.unwrap(reply) == b"\1\0\0\0"
        assert self.send(change(initiator.wrap(choice)), last=True) == b""
        return self
