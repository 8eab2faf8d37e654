"""A heartbeat monitor on loopback. Like Healthchecks, it takes a GET of its check's URL as a sign of life, and
reports the check as down when the period and the grace time have passed without one."""

import http.server
import itertools
import ssl
import threading
import time

from support.story import wait_until

TOKEN = "token-of-the-check"
PATH = f"/ping/{TOKEN}?status=up&msg=OK"
PERIOD_S = 1


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        monitor = self.server
        monitor.paths.append(self.path)
        monitor.responds.wait()
        status = monitor.status if self.path.endswith(PATH) else 404
        if status == 200 and not monitor.refusal:
            monitor.pings.append(time.monotonic())
        self.send_response(status)
        self.send_header("Location", monitor.url)
        self.end_headers()
        self.wfile.write((monitor.refusal or self.path).encode())

    def do_CONNECT(self):
        """As a proxy, it refuses tunnels."""
        self.send_error(407)


class Monitor(http.server.ThreadingHTTPServer):
    def __init__(self, story, certificate=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.paths = []  # of all requests
        self.pings = []  # the times of the accepted ones
        self.status = 200
        self.refusal = None  # the body of responses to requests that it does not record
        self.responds = threading.Event()
        self.responds.set()
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate.cert, certificate.key)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.origin = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        self.url = self.origin + PATH
        self.settings = {"MONITOR_URL": self.url, "MONITOR_INTERVAL_S": PERIOD_S}
        threading.Thread(target=self.serve_forever, daemon=True).start()
        story.at_end(self.shutdown)
        story.at_end(self.responds.set)

    def handle_error(self, *_):
        """A client has gone, or has refused the certificate."""

    def wait_until_up(self):
        count = len(self.pings)
        wait_until(lambda: len(self.pings) > count, 60, "a request to the monitor")

    def wait_until_down(self, grace_s=3):
        asked_at = time.monotonic()
        wait_until(lambda: time.monotonic() > max(asked_at, *self.pings) + PERIOD_S + grace_s, 60,
                   "that the requests stop")

    def longest_silence_s(self):
        return max(later - earlier for earlier, later in itertools.pairwise(self.pings))
