"""A headless Firefox, driven by WebDriver BiDi over a WebSocket. It has what the Data tab's cases use of Browser."""

import json
import os
import re
import shutil
import subprocess

from support.browser import ANSWER_S, Browser
from support.server import DIE_WITH_THE_TEST
from support.story import expect, patient, require, wait_until

NAMES = ("firefox-esr", "firefox")

# Without DNS, it reaches no host of its own accord.
PREFERENCES = {"network.dns.disabled": True, "network.trr.mode": 5, "network.captive-portal-service.enabled": False,
               "network.connectivity-service.enabled": False, "dom.ipc.processPrelaunch.enabled": False}

# WebDriver's code points for keys that are no characters.
KEYS = {"Tab": "\ue004", "Enter": "\ue006", "Control": "\ue009", "Escape": "\ue00c", "ArrowLeft": "\ue012",
        "ArrowRight": "\ue014", "ArrowDown": "\ue015"}


class Firefox(Browser):
    """`complaints` has only errors on the console and exceptions."""

    def _launch(self, home):
        import websocket  # only this browser needs it

        program = require(next(filter(shutil.which, NAMES), NAMES[0]))
        profile, log_path = home / "profile", home / "log"
        profile.mkdir(exist_ok=True)
        (profile / "user.js").write_text("".join(f"user_pref({json.dumps(name)}, {json.dumps(value)});\n"
                                                 for name, value in PREFERENCES.items()))
        with open(log_path, "wb") as log:
            self.process = subprocess.Popen(
                [*DIE_WITH_THE_TEST, program, "--headless", "--no-remote", "--profile", str(profile),
                 "--remote-debugging-port", "0"], start_new_session=True,
                env={"PATH": os.environ["PATH"], "HOME": str(home), "TMPDIR": str(home), "LANG": "C.UTF-8"},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        def address():
            return re.search(r"BiDi listening on (ws://\S+)\n", log_path.read_text(errors="replace"))

        wait_until(address, 120, "the start of Firefox")
        self._socket = websocket.create_connection(f"{address()[1]}/session", timeout=patient(4 * ANSWER_S),
                                                   suppress_origin=True, http_no_proxy=["*"])
        self._intercept = None

    def _open_page(self):
        self._call("session.new", {"capabilities": {"alwaysMatch": {"unhandledPromptBehavior": "accept"}}})
        self._call("session.subscribe", {"events": ["log.entryAdded"]})
        return self._call("browsingContext.create", {"type": "tab"})["context"]

    # ---- The protocol

    def _send(self, method, parameters):
        self._next_id += 1
        self._socket.send(json.dumps({"id": self._next_id, "method": method, "params": parameters}))
        return self._next_id

    def _ask(self, method, parameters, session=""):
        number = self._send(method, parameters)
        while True:
            message = json.loads(self._socket.recv())
            if message.get("id") == number:
                return message
            self._note(message)

    def _note(self, event):
        method, told = event.get("method"), event.get("params", {})
        if method == "log.entryAdded" and told["level"] == "error":
            self.complaints.append(told["text"])
        elif method == "network.beforeRequestSent" and told["isBlocked"]:
            self._send("network.failRequest", {"request": told["request"]["request"]})

    # ---- The page

    def open(self, url):
        self.origin = url.partition("#")[0].partition("?")[0]
        self._call("browsingContext.navigate", {"context": self._session, "url": url, "wait": "complete"})

    def evaluate(self, expression):
        options = {"target": {"context": self._session}, "awaitPromise": True}
        told = self._call("script.evaluate", {"expression": expression, "resultOwnership": "root", **options})
        expect(told["type"] == "success", expression, told.get("exceptionDetails"))
        told = self._call("script.callFunction", {"functionDeclaration": "(value) => JSON.stringify(value ?? null)",
                                                  "arguments": [told["result"]], **options})
        return json.loads(told["result"]["value"])

    def resize(self, width, height=900):
        self._call("browsingContext.setViewport",
                   {"context": self._session, "viewport": {"width": width, "height": height}})

    def block(self, *patterns):
        """Each pattern is */PATH or */PATH*, and matches any query."""
        if self._intercept:
            self._call("network.removeIntercept", {"intercept": self._intercept})
            self._intercept = None
        if patterns:
            paths = [self.evaluate("location.pathname") + pattern.strip("*/") for pattern in patterns]
            self._call("session.subscribe", {"events": ["network.beforeRequestSent"]})
            self._intercept = self._call("network.addIntercept", {
                "phases": ["beforeRequestSent"],
                "urlPatterns": [{"type": "pattern", "pathname": path} for path in paths]})["intercept"]

    def press(self, key, code, number, control=False):
        values = [KEYS["Control"]] * control + [KEYS.get(key, key)]
        actions = [*({"type": "keyDown", "value": value} for value in values),
                   *({"type": "keyUp", "value": value} for value in reversed(values))]
        self._call("input.performActions",
                   {"context": self._session, "actions": [{"type": "key", "id": "keyboard", "actions": actions}]})

    def type(self, text):
        self.evaluate(f"document.execCommand('insertText', false, {json.dumps(text)})")

    def _close_connection(self):
        self._socket.close()
