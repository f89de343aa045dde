"""TLS and the login by password, as wire/README.md describes them, with Python's own library."""

import base64
import hashlib
import hmac
import os
import re
import secrets
import socket
import ssl
from collections.abc import Callable
from typing import Any

from .encodings import require


class Login:
    def __init__(self, tls_dir: str | os.PathLike[str], user: str = "", password: str = "") -> None:
        self.user, self._password = user, password
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._context.check_hostname = False
        self._context.verify_flags |= ssl.VERIFY_X509_STRICT
        self._context.load_verify_locations(f"{tls_dir}/ca.crt")
        if os.path.exists(f"{tls_dir}/tls.crt"):
            self._context.load_cert_chain(f"{tls_dir}/tls.crt", f"{tls_dir}/tls.key")

    def wrap(self, plain: socket.socket) -> ssl.SSLSocket:
        secure = self._context.wrap_socket(plain)
        certificate: Any = secure.getpeercert()
        uris = [name for kind, name in certificate["subjectAltName"] if kind == "URI"]
        require(any(re.match("sluice://[0-9a-f]{16}/node/", uri) for uri in uris), "this is no node")
        return secure

    def prove(self, exchange: Callable[[str], str | None]) -> None:
        """exchange() sends a message and returns the answer, or None if the cluster is open."""
        nonce = secrets.token_hex(16)
        first = f"n={self.user},r={nonce}"
        challenge = exchange("n,," + first)
        if challenge is None:
            return
        fields = dict(part.split("=", 1) for part in challenge.split(","))
        require(fields["r"].startswith(nonce), "the answer to another login")
        salted = hashlib.pbkdf2_hmac("sha256", self._password.encode(), base64.b64decode(fields["s"]),
                                     int(fields["i"]))
        last = f"c=biws,r={fields['r']}"
        signed = f"{first},{challenge},{last}".encode()
        key = hmac.digest(salted, b"Client Key", "sha256")
        signature = hmac.digest(hashlib.sha256(key).digest(), signed, "sha256")
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature))).decode()
        expected = hmac.digest(hmac.digest(salted, b"Server Key", "sha256"), signed, "sha256")
        require(exchange(f"{last},p={proof}") == "v=" + base64.b64encode(expected).decode(),
                "the node does not know the password")
