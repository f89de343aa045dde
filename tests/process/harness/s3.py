"""An S3 store on loopback that checks signatures and can misbehave, with Amazon's services for temporary keys."""

import base64
import hashlib
import hmac
import json
import os
import ssl
import threading
import time
import unittest
from collections.abc import Callable
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from unittest import mock
from urllib.parse import parse_qsl, quote, unquote, urlsplit
from xml.sax.saxutils import escape

from .wal import WalCase

BUCKET, KEY_ID, SECRET, REGION = "logs", "tester", "only/for+this:test", "eu-test-1"


@dataclass
class Request:
    method: str
    path: str  # as it was sent
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes

    @property
    def key(self) -> str:
        return unquote(self.path).removeprefix(f"/{BUCKET}/")


@dataclass
class Answer:
    status: int = 200  # 0: the connection is closed instead
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)


def error(status: int, code: str) -> Answer:
    return Answer(status, f"<Error><Code>{code}</Code><Message>As you see.</Message></Error>".encode())


def etag(content: bytes) -> str:
    return f'"{hashlib.md5(content).hexdigest()}"'


def signature(request: Request, secret: str, signed: list[str]) -> str:
    """Signature Version 4, from the decoded request, as Amazon computes it."""
    moment = request.headers["x-amz-date"]
    scope = [moment[:8], REGION, "s3", "aws4_request"]
    canonical = "\n".join([
        request.method, quote(unquote(request.path)),
        "&".join(f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in sorted(request.query.items())),
        "".join(f"{name}:{request.headers[name]}\n" for name in sorted(signed)), ";".join(sorted(signed)),
        request.headers["x-amz-content-sha256"]])
    key = f"AWS4{secret}".encode()
    for text in [*scope, "\n".join(["AWS4-HMAC-SHA256", moment, "/".join(scope), hashlib.sha256(canonical.encode()).hexdigest()])]:
        key = hmac.digest(key, text.encode(), "sha256")
    return key.hex()


class FakeS3:
    """`meddle` stands between the clients and the store, which it reaches through serve()."""

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self.objects: dict[str, bytes] = {}
        self.requests: list[Request] = []
        self.sent_bytes = 0
        self.ignored: set[str] = set()  # names of headers
        self.page_size = 1000
        self.meddle: Callable[[Request], Answer] = self.serve
        self.keys: dict[str, tuple[str, str, float]] = {KEY_ID: (SECRET, "", float("inf"))}  # secret, token, expiry
        self.key_life_s = 3600
        self._lock = threading.Lock()
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), self._handler())
        self._server.handle_error = lambda *_: None  # type: ignore[assignment]  # Clients are killed.
        self._server.socket.listen(64)
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def close(self) -> None:
        self._server.shutdown()
        self._server.server_close()

    def names(self, suffix: str = "") -> list[str]:
        with self._lock:
            return sorted(name for name in self.objects if name.endswith(suffix))

    def serve(self, request: Request) -> Answer:
        with self._lock:
            if request.path.startswith("/keys/"):
                return self._give_keys(request)
            if refusal := self._check_signature(request):
                return refusal
            if not request.path.startswith(f"/{BUCKET}/"):
                return error(404, "NoSuchBucket")
            if request.method == "PUT":
                return self._put(request)
            if request.method == "DELETE":
                self.objects.pop(request.key, None)
                return Answer(204)
            return self._list(request.query) if request.query else self._get(request)

    def _check_signature(self, request: Request) -> Answer | None:
        fields = dict(part.strip().split("=") for part in request.headers["authorization"].partition(" ")[2].split(","))
        if (known := self.keys.get(fields["Credential"].split("/")[0])) is None:
            return error(403, "InvalidAccessKeyId")
        secret, token, expiry = known
        signed = fields["SignedHeaders"].split(";")
        if {name for name in request.headers if name.startswith("x-amz-")} - set(signed) or \
                signature(request, secret, signed) != fields["Signature"] or request.headers.get("x-amz-security-token", "") != token:
            return error(403, "SignatureDoesNotMatch")
        return error(400, "ExpiredToken") if time.time() > expiry else None

    def _put(self, request: Request) -> Answer:
        headers = {name: value for name, value in request.headers.items() if name not in self.ignored}
        if "content-md5" in headers and base64.b64decode(headers["content-md5"]) != hashlib.md5(request.body).digest():
            return error(400, "BadDigest")
        old = self.objects.get(request.key)
        if "if-match" in headers and old is None:
            return error(404, "NoSuchKey")
        if old is not None and ("if-none-match" in headers or headers.get("if-match", etag(old)) != etag(old)):
            return error(412, "PreconditionFailed")
        self.objects[request.key] = request.body
        return Answer(headers={"ETag": etag(request.body)})

    def _get(self, request: Request) -> Answer:
        if (content := self.objects.get(request.key)) is None:
            return error(404, "NoSuchKey")
        if "range" not in request.headers:
            return Answer(200, content, {"ETag": etag(content)})
        first, last = map(int, request.headers["range"].removeprefix("bytes=").split("-"))
        if first >= len(content):
            return error(416, "InvalidRange")
        piece = content[first:last + 1]
        return Answer(206, piece, {"Content-Range": f"bytes {first}-{first + len(piece) - 1}/{len(content)}"})

    def _list(self, query: dict[str, str]) -> Answer:
        prefix, after = query["prefix"], query.get("continuation-token", "").removeprefix("a+b/c=")
        below = {prefix + "".join(name.removeprefix(prefix).partition("/")[:2]) for name in self.objects if name.startswith(prefix)}
        names = sorted(name for name in below if name > after)
        rows = [f"<Contents><Key>{escape(name)}</Key><Size>{len(self.objects[name])}</Size></Contents>" if name in self.objects
                else f"<CommonPrefixes><Prefix>{escape(name)}</Prefix></CommonPrefixes>" for name in names[:self.page_size]]
        if len(names) > self.page_size:
            rows.append("<IsTruncated>true</IsTruncated>"
                        f"<NextContinuationToken>a+b/c={escape(names[self.page_size - 1])}</NextContinuationToken>")
        return Answer(200, f"<ListBucketResult><Prefix>{escape(prefix)}</Prefix>{''.join(rows)}</ListBucketResult>".encode())

    def _give_keys(self, request: Request) -> Answer:
        """STS at /keys/sts, a container's agent at /keys/agent, and EC2's metadata below /keys/ec2. Each wants the word `proof`."""
        path = request.path.removeprefix("/keys/")
        if (request.method, path) == ("PUT", "ec2/latest/api/token"):
            return Answer(200, b"proof")
        form = dict(parse_qsl(request.body.decode()))
        if "proof" not in (form.get("WebIdentityToken"), request.headers.get("authorization"), request.headers.get("x-aws-ec2-metadata-token")):
            return error(403, "AccessDenied")
        if path == "ec2/latest/meta-data/iam/security-credentials/":
            return Answer(200, b"the-role\n")
        name, expiry = f"temporary-{len(self.keys)}", int(time.time()) + self.key_life_s
        self.keys[name] = (f"secret-of-{name}", f"token/of+{name}=", expiry)
        values = {"AccessKeyId": name, "SecretAccessKey": self.keys[name][0],
                  "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(expiry))}
        if path != "sts":
            return Answer(200, json.dumps({**values, "Token": self.keys[name][1]}).encode())
        rows = "".join(f"<{key}>{value}</{key}>" for key, value in {**values, "SessionToken": self.keys[name][1]}.items())
        return Answer(200, f"<AssumeRoleWithWebIdentityResponse><Credentials>{rows}</Credentials></AssumeRoleWithWebIdentityResponse>".encode())

    def _handler(self) -> type[BaseHTTPRequestHandler]:
        store = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            server_version, sys_version = "FakeS3", ""
            disable_nagle_algorithm = True

            def do_GET(self) -> None:
                url, size = urlsplit(self.path), int(self.headers.get("content-length", 0))
                request = Request(self.command, url.path, dict(parse_qsl(url.query, keep_blank_values=True)),
                                  {name.lower(): value for name, value in self.headers.items()}, self.rfile.read(size))
                store.requests.append(request)
                answer = store.meddle(request) if len(request.body) == size else Answer(0)
                if answer.status == 0:
                    self.close_connection = True
                    return
                self.send_response(answer.status)
                for name, value in {"Content-Length": str(len(answer.body)), **answer.headers}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(answer.body)
                store.sent_bytes += len(answer.body)

            do_PUT = do_POST = do_DELETE = do_GET

            def log_message(self, *_: Any) -> None:
                pass
        return Handler


def without_accounts() -> dict[str, str]:
    """The environment without the user's own credentials and proxies."""
    return {name: value for name, value in os.environ.items() if not name.startswith("AWS_") and not name.lower().endswith("_proxy")}


def start_fake_s3(case: unittest.TestCase) -> FakeS3:
    """The programs that the test starts find it through the environment."""
    s3 = FakeS3()
    case.addCleanup(s3.close)
    case.enterContext(mock.patch.dict(os.environ, {
        **without_accounts(), "AWS_ENDPOINT_URL": s3.url, "AWS_REGION": REGION,
        "AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}, clear=True))
    return s3


class BucketCase(WalCase):
    """Its backups go into a FakeS3."""

    def setUp(self) -> None:
        super().setUp()
        self.s3 = start_fake_s3(self)
        self.prefix = "shop/2027 +&ü"
        self.store = f"s3://{BUCKET}/{self.prefix}"  # type: ignore[assignment]

    def file(self, name: str, content: str | bytes) -> Path:
        path = Path(self.directory, name)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path
