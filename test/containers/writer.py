"""Puts keys through etcd's JSON gateway, each on a new connection, until a file appears.

    writer.py URL STOP_FILE TIMEOUT_S [--certificates DIRECTORY] [--login NAME:PASSWORD]

Prints a JSON line for each put: its key and time, and its revision or its error."""

import argparse
import base64
import http.client
import itertools
import json
import os
import ssl
import time
import urllib.request


def main():
    parser = argparse.ArgumentParser()
    for name in ("url", "stop_file", "timeout", "--certificates", "--login"):
        parser.add_argument(name)
    options = parser.parse_args()
    context = ssl.create_default_context()
    if folder := options.certificates:
        context.load_verify_locations(f"{folder}/ca.pem")
        context.load_cert_chain(f"{folder}/shop.pem", f"{folder}/shop.key")

    def post(path, body, headers, timeout):
        request = urllib.request.Request(f"{options.url}/v3/{path}", json.dumps(body).encode(), headers)
        with urllib.request.urlopen(request, timeout=timeout, context=context) as response:
            return json.load(response)

    headers = {}
    for number in itertools.takewhile(lambda _: not os.path.exists(options.stop_file), itertools.count()):
        result = {"key": base64.b64encode(f"written/{os.getpid()}/{number}".encode()).decode()}
        try:
            if options.login and not headers:
                name, password = options.login.split(":")
                # Each abandoned login would still cost the server a password hash.
                login = post("auth/authenticate", {"name": name, "password": password}, {}, 30)
                headers = {"Authorization": login["token"]}
            response = post("kv/put", {"key": result["key"]}, headers, float(options.timeout))
            result["revision"] = int(response["header"]["revision"])
        except (OSError, http.client.HTTPException) as error:
            result["error"], headers = repr(error), {}
        print(json.dumps({**result, "at": time.monotonic()}), flush=True)
        time.sleep(0.2)


if __name__ == "__main__":
    main()
