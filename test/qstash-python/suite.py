"""Starts a server and a stand-in for the host that the library's tests name, and runs the tests.

Only run.sh starts this, inside its namespaces, so the ports are free.
"""

import http.server
import json
import os
import re
import secrets
import socketserver
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
import urllib.request

HOST = "mock.httpstatus.io"
URL = "http://127.0.0.1:8080"


class Receiver(http.server.BaseHTTPRequestHandler):
    """Responds to /404?sleep=500 with that status, after so many milliseconds."""

    def respond(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        url = urllib.parse.urlsplit(self.path)
        time.sleep(int(dict(urllib.parse.parse_qsl(url.query)).get("sleep", 0)) / 1000)
        status = http.HTTPStatus(int(url.path[1:]))
        body = f"{status.value} {status.phrase}".encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = respond

    def log_message(self, *_):
        pass


class NameServer(socketserver.BaseRequestHandler):
    """Gives every name the address 127.0.0.1, and no other record."""

    def handle(self):
        query, sock = self.request
        question = query[12 : query.index(0, 12) + 5]
        is_a = question.endswith(b"\0\1\0\1")
        header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, is_a, 0, 0, 0, 0])
        answer = bytes([0xC0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1]) if is_a else b""
        sock.sendto(header + question + answer, self.client_address)


def start_stand_ins(folder):
    """Starts the receiver and the name server, and returns the file of the receiver's certificate."""
    cert, key = f"{folder}/cert.pem", f"{folder}/key.pem"
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "1", "-subj", f"/CN={HOST}"]
        + ["-addext", f"subjectAltName=DNS:{HOST}", "-out", cert, "-keyout", key],
        check=True,
        capture_output=True,
    )
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cert, key)
    receiver = http.server.ThreadingHTTPServer(("127.0.0.1", 443), Receiver)
    receiver.socket = tls.wrap_socket(receiver.socket, server_side=True, do_handshake_on_connect=False)
    for server in receiver, socketserver.UDPServer(("127.0.0.1", 53), NameServer):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    return cert


def create_account(server, admin_token):
    """Waits for the server, and returns the API key of a new trusted account."""
    request = urllib.request.Request(
        f"{URL}/v1/accounts", b'{"name":"Python","trusted":true}', {"Authorization": f"Bearer {admin_token}"}
    )
    deadline = time.monotonic() + 60
    while True:
        try:
            return json.load(urllib.request.urlopen(request))["api_key"]
        except OSError:
            if server.poll() is not None or time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def main(source, *pytest_args):
    program, admin_token = os.environ["HAREPOST_TEST_PROGRAM"], secrets.token_hex(16)
    with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
        [program, "serve", "--listen=127.0.0.1:8080", f"--data-dir={folder}/data", f"--admin-token={admin_token}", "--log-level=warn"]
        + ["--dns-resolver=127.0.0.1:53", "--egress-allow=127.0.0.1/32", f"--egress-ca={start_stand_ins(folder)}"],
        env={"HAREPOST_TEST_EMPTY_DISK": "true"},  # it would refuse the variables that configure the tests
    ) as server:
        try:
            account = {"HAREPOST_URL": URL, "HAREPOST_API_KEY": create_account(server, admin_token)}
            printed = subprocess.check_output([program, "qstash", "env"], env=account, text=True)
            return subprocess.call(
                [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "tests", "-k", "not llm", *pytest_args],
                cwd=source,
                env=os.environ | dict(re.findall(r"^(QSTASH_\w+)=(.*)$", printed, re.MULTILINE)),
            )
        finally:
            server.kill()


sys.exit(main(*sys.argv[1:]))
