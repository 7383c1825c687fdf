"""Certificate authorities for tests. All keys are created at run time."""
import datetime
import ipaddress
import ssl
import tempfile
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PrivateFormat, pkcs12
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

LOOPBACK = ("localhost", "127.0.0.1")
PASSWORD = "store-s3cret"
CLIENT_ONLY, SERVER_ONLY = ExtendedKeyUsageOID.CLIENT_AUTH, ExtendedKeyUsageOID.SERVER_AUTH


def general_name(text):
    if ":" in text:
        return x509.UniformResourceIdentifier(text)
    return x509.IPAddress(ipaddress.ip_address(text)) if text[0].isdigit() else x509.DNSName(text)


class Identity:
    """A key with its chain. The paths cert, key and pem (both in one) are PEM files."""

    def __init__(self, parent, issuer, subject, extensions, days, key=None, valid_in_seconds=-30 * 86400):
        self.dir = Path(tempfile.mkdtemp(dir=parent))
        self.private_key = key or ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name.from_rfc4514_string(subject, {"EMAIL": NameOID.EMAIL_ADDRESS})
        signer, now = issuer or self, datetime.datetime.now(datetime.UTC)
        builder = x509.CertificateBuilder(signer.name, self.name, self.private_key.public_key(), x509.random_serial_number(),
                                          now + datetime.timedelta(seconds=valid_in_seconds), now + datetime.timedelta(days=days))
        for extension in extensions:
            builder = builder.add_extension(extension, critical=isinstance(extension, x509.BasicConstraints))
        if issuer and any(isinstance(e.value, x509.SubjectKeyIdentifier) for e in issuer.certificate.extensions):
            builder = builder.add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer.private_key.public_key()), critical=False)
        self.certificate = builder.sign(signer.private_key, hashes.SHA256())
        self.chain = [self.certificate] + (issuer.chain if issuer else [])
        self.cert = self.write("cert.pem", b"".join(c.public_bytes(Encoding.PEM) for c in self.chain[:-1] or self.chain))
        self.key = self.write("key.pem", self.private_key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, serialization.NoEncryption()))
        self.pem = self.write("both.pem", self.key.read_bytes() + self.cert.read_bytes())

    def write(self, name, data):
        (self.dir / name).write_bytes(data)
        return self.dir / name

    def pkcs12(self):
        """The path of a store that PASSWORD opens."""
        encryption = serialization.BestAvailableEncryption(PASSWORD.encode())
        return self.write("store.p12", pkcs12.serialize_key_and_certificates(b"key", self.private_key, self.certificate, self.chain[1:], encryption))


class Authority(Identity):
    """A CA, whose cert file serves as the trust store."""

    def __init__(self, parent, subject="CN=Test CA", issuer=None, days=3650, key=None, path_length=None, extensions=()):
        super().__init__(parent, issuer, subject, [x509.BasicConstraints(ca=True, path_length=path_length), *extensions], days, key)

    @classmethod
    def with_key_id(cls, parent, subject="CN=Test CA", issuer=None):
        """Returns a CA with a subject key identifier and a key usage, as cert-manager makes them. Python's clients demand both.

        A client can then also tell two CAs of one name apart."""
        key = ec.generate_private_key(ec.SECP256R1())
        usage = x509.KeyUsage(digital_signature=True, content_commitment=False, key_encipherment=False, data_encipherment=False,
                              key_agreement=False, key_cert_sign=True, crl_sign=True, encipher_only=False, decipher_only=False)
        return cls(parent, subject, issuer, key=key, extensions=[x509.SubjectKeyIdentifier.from_public_key(key.public_key()), usage])

    @classmethod
    def load(cls, parent, key, cert):
        """An authority that another program has created."""
        ca = cls(parent, key=serialization.load_pem_private_key(key.read_bytes(), None))
        ca.certificate = x509.load_pem_x509_certificate(cert.read_bytes())
        ca.name, ca.chain, ca.cert = ca.certificate.subject, [ca.certificate], cert
        return ca

    def issue(self, subject, names=(), days=365, usage=None, key=None, **options):
        extensions = [x509.SubjectAlternativeName([general_name(n) for n in names])] if names else []
        return Identity(self.dir, self, subject, extensions + ([x509.ExtendedKeyUsage([usage])] if usage else []), days, key, **options)

    def node(self, node_id, **options):
        return self.issue(f"CN=node-{node_id}", [*LOOPBACK, f"kvorum:node:{node_id}"], **options)

    def context(self, identity=None):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.cert)
        if identity:
            context.load_cert_chain(identity.pem)
        return context
