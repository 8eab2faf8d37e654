"""An S3 bucket on loopback that fails on request. It checks no signatures: test/foreign/s3 does."""

import http.server
import threading
import urllib.parse

SECRET = "secret-of-the-mock"


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def respond(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def refuse(self, status, code):
        self.respond(status, f"<Error><Code>{code}</Code><Message>{SECRET}</Message></Error>".encode())

    def list_page(self, query):
        """Two keys, and a token that needs escaping."""
        after = query.get("continuation-token", "").removeprefix("+&=")
        objects = dict(self.server.objects)
        names = sorted(name for name in objects if name.startswith(query["prefix"]) and name > after)
        page = "".join(f"<Contents><Key>{name}</Key><Size>{len(objects[name])}</Size></Contents>" for name in names[:2])
        if names[2:]:
            page += f"<IsTruncated>true</IsTruncated><NextContinuationToken>+&amp;={names[1]}</NextContinuationToken>"
        self.respond(200, f"<ListBucketResult>{page}</ListBucketResult>".encode())

    def serve(self):
        bucket, url = self.server, urllib.parse.urlsplit(self.path)
        name = url.path.removeprefix("/bucket/")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        bucket.requests.append(self.headers)
        bucket.responds.wait()
        if error := next(bucket.errors, None):
            self.refuse(*error)
        elif self.command == "PUT":
            bucket.objects[name] = body
            if not bucket.loses_responses:
                self.respond(200)
        elif self.command == "DELETE":
            bucket.objects.pop(name, None)
            bucket.after_deletes.append(dict(bucket.objects))
            self.respond(204)
        elif url.query:
            self.list_page(dict(urllib.parse.parse_qsl(url.query)))
        elif name in bucket.objects:
            self.respond(200, bucket.objects[name])
        else:
            self.refuse(404, "NoSuchKey")

    do_DELETE = do_GET = do_PUT = serve


class Bucket(http.server.ThreadingHTTPServer):
    def __init__(self, story):
        super().__init__(("127.0.0.1", 0), Handler)
        self.objects = {}
        self.requests = []
        self.after_deletes = []  # the objects that each one left
        self.errors = iter(())  # (status, code) for the next requests
        self.loses_responses = False
        self.responds = threading.Event()
        self.responds.set()
        self.settings = {"BACKUP_URL": "s3://bucket/a/prefix/", "AWS_ACCESS_KEY_ID": "mock", "no_proxy": "*",
                         "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_ENDPOINT_URL_S3": f"http://127.0.0.1:{self.server_port}"}
        threading.Thread(target=self.serve_forever, daemon=True).start()
        story.at_end(self.shutdown)

    def handle_error(self, *_):
        """A client that has timed out is gone."""
