"""A proxy in front of the emulator that puts secrets into the error text of a failed extension, as real scripts do."""

import http.client
import http.server
import json
import sys

PORT, EMULATOR_PORT = map(int, sys.argv[1:])
TEXT = "the handler exited with code 1"
SECRETS = (
    'download failed: {"fileUris":["https://acc.blob.core.windows.net/c/f.sh?sv=2026-01-01'
    r'\u0026sr=b\u0026sig=LEAKsas71%3D"],"storageAccountKey":"LEAKkey72=="} '
    "AZURE_STORAGE_KEY=LEAKenv73== git clone https://LEAKtok74@git.example/app.git"
)


class Proxy(http.server.BaseHTTPRequestHandler):
    """Passes requests on, and changes the error text in the answers."""

    protocol_version = "HTTP/1.1"

    def answer(self) -> None:
        """Answer one request."""
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        emulator = http.client.HTTPConnection("127.0.0.1", EMULATOR_PORT, timeout=20)
        emulator.request(self.command, self.path, body, dict(self.headers))
        response = emulator.getresponse()
        text = response.read().replace(TEXT.encode(), json.dumps(SECRETS)[1:-1].encode())
        self.send_response(response.status)
        for name, value in response.getheaders():
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value.replace(f":{EMULATOR_PORT}", f":{PORT}"))
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = do_HEAD = answer  # noqa: N815 -- the names that http.server calls

    def log_message(self, *_: object) -> None:
        """Print nothing."""


http.server.ThreadingHTTPServer(("127.0.0.1", PORT), Proxy).serve_forever()
