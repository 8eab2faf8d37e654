#!/usr/bin/env python3
"""HTTP/1.1 on the port of gRPC: etcd's probes, and its API in JSON."""
import base64
import contextlib
import http.client
import json
import pathlib
import random
import select
import socket
import ssl
import threading

from support import expect, main, memory_test, test
from support.story import allow_files, patient, wait_until
from support.tls import Authority


def text(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def connect(server):
    host, port = server.address.rsplit(":", 1)
    return http.client.HTTPConnection(host, int(port), timeout=patient(60))


def get(server, path, method="GET", **headers):
    connection = connect(server)
    connection.request(method, path, headers=headers)
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def post(connection, path, request, **headers):
    """The status, and the answer as JSON."""
    connection.request("POST", path, json.dumps(request), headers)
    answer = connection.getresponse()
    return answer.status, json.loads(answer.read())


def dial(server):
    host, port = server.address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout=patient(60))


def raw(server, data):
    """Everything that is answered to these bytes until the server closes the connection, which is a
    reset if it has not read them all."""
    said = b""
    with contextlib.suppress(ConnectionResetError), dial(server) as connection:
        connection.sendall(data)
        while piece := connection.recv(65536):
            said += piece
    return said


@test
def answers_the_probes_of_etcd(story):
    server = story.server().start()
    expect(json.loads(get(server, "/version")[1])["etcdserver"].startswith("3.6."))
    expect(get(server, "/health") == (200, '{"health":"true","reason":""}'))
    expect(get(server, "/livez") == (200, "ok\n"))
    expect(get(server, "/readyz?verbose&exclude=linearizable_read") == (
        200, "[+]data_corruption ok\n[+]serializable_read ok\n[+]non_learner ok\nok\n"))
    expect(get(server, "/readyz/linearizable_read") == (200, "ok\n"))
    expect("\netcd_server_has_leader 1\n" in get(server, "/metrics")[1])
    expect(get(server, "/livez/linearizable_read")[0] == 404)
    expect(get(server, "/nothing") == (404, "404 page not found\n"))
    expect(get(server, "/health", "POST")[0] == 405)
    expect((server.metric("etcd_server_health_success"), server.metric("etcd_server_health_failures")) == (1, 0))


@test
def an_alarm_is_no_health(story):
    server = story.server().start()
    connection = connect(server)
    alarm = {"memberID": "7", "alarm": "NOSPACE"}
    post(connection, "/v3/maintenance/alarm", {"action": "ACTIVATE", **alarm})
    sick = (503, '{"health":"false","reason":"ALARM NOSPACE"}')
    wait_until(lambda: get(server, "/health") == sick, 10, "that the alarm is seen")
    expect(server.metric("etcd_server_health_failures") == 1)
    expect(get(server, "/health?exclude=NOSPACE")[0] == 200)
    expect(get(server, "/readyz")[0] == 200, "it is ready to read")
    post(connection, "/v3/maintenance/alarm", {"action": "DEACTIVATE", **alarm})
    wait_until(lambda: get(server, "/health")[0] == 200, 10, "that the alarm is lifted")


@test
def without_a_majority_only_reads_of_this_node_succeed(story):
    cluster = story.cluster(3).start()
    cluster.wait_until_all_follow()
    left, *others = cluster.nodes.values()
    for server in others:
        server.kill()
    wait_until(lambda: get(left, "/health")[0] == 503, 30, "that the majority is missed")
    expect(get(left, "/health?serializable=true")[0] == 200)
    expect(get(left, "/livez")[0] == 200)
    status, told = get(left, "/readyz")
    expect(status == 503 and "[-]linearizable_read failed: etcdserver: " in told, told)


@test
def calls_etcds_methods_with_json(story):
    server = story.server().start()
    connection = connect(server)
    status, said = post(connection, "/v3/kv/put", {"key": text("a"), "value": text("\0\xff")})
    expect(status == 200 and said["header"]["revision"] == "2", said)
    status, said = post(connection, "/v3/kv/range", {"key": text("a"), "rangeEnd": text("b")})
    expect(said["kvs"] == [{"key": text("a"), "value": text("\0\xff"), "create_revision": "2",
                            "mod_revision": "2", "version": "1"}] and said["count"] == "1", said)
    status, said = post(connection, "/v3/kv/txn", {
        "compare": [{"key": text("a"), "target": "VERSION", "version": "1"}],
        "success": [{"request_delete_range": {"key": text("a")}}]})
    expect(said["succeeded"] and said["responses"][0]["response_delete_range"]["deleted"] == "1")
    expect(post(connection, "/v3/kv/range", {"key": text("a"), "revision": "99"}) == (
        400, {"code": 11, "message": "etcdserver: mvcc: required revision is a future revision"}))
    expect(post(connection, "/v3/lease/revoke", {"ID": "5"}) == (
        404, {"code": 5, "message": "etcdserver: requested lease not found"}))
    expect(post(connection, "/v3/kv/nothing", {}) == (404, {"code": 5, "message": "Not Found"}))
    expect(post(connection, "/v3/kv/range", {"key": 5})[0] == 400)
    connection.request("GET", "/v3/kv/range")
    expect(connection.getresponse().status == 501)


@test
def takes_values_up_to_the_limit_and_refuses_larger_ones(story):
    connection = connect(story.server().start())
    value = text(b"\xff" * (1 << 20))
    expect(post(connection, "/v3/kv/put", {"key": text("a"), "value": value})[0] == 200)
    expect(post(connection, "/v3/kv/range", {"key": text("a")})[1]["kvs"][0]["value"] == value)
    large = text(b"\xff" * (3 << 19))
    status, said = post(connection, "/v3/kv/put", {"key": text("a"), "value": large})
    expect(status >= 400 and "too large" in said["message"], status, said)
    status, said = post(connection, "/v3/kv/put", {"key": text("a"), "value": 4 * large})
    expect(status == 429 and "too large" in said["message"], status, said)


@test
def keeps_a_lease_alive(story):
    connection = connect(story.server().start())
    post(connection, "/v3/lease/grant", {"TTL": "100", "ID": "5"})
    connection.request("POST", "/v3/lease/keepalive", '{"ID":"5"} {"ID":"6"}')
    known, unknown = connection.getresponse().read().splitlines()
    expect(json.loads(known)["result"]["TTL"] == "100", known)
    expect("TTL" not in json.loads(unknown)["result"], unknown)


# ---- Watches ------------------------------------------------------------------------------------

def watch(server, key):
    """An answer that has just said that it has begun."""
    connection = connect(server)
    connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": text(key)}}))
    answer = connection.getresponse()
    said = json.loads(answer.readline())
    expect(said["result"]["created"], said)
    answer.connection = connection  # which must not be collected
    return answer


def streams(server):
    return json.loads(server.http("/debug/status")[1])["watches"]["streams"]


@test
def a_watch_tells_each_change_as_a_line(story):
    server = story.server().start()
    answer = watch(server, "a")
    for number in range(100):
        server.client().put("a", str(number))
        event, = json.loads(answer.readline())["result"]["events"]
        expect(event["kv"]["value"] == text(str(number)), event)


@test
def hundreds_of_watches_end_with_their_clients(story):
    server = story.server().start()
    answers = [watch(server, "a") for _ in range(300)]
    server.client().put("a", "1")
    for answer in answers:
        expect("events" in json.loads(answer.readline())["result"])
    wait_until(lambda: streams(server) == 300, 10, "300 streams")
    for answer in answers:
        answer.close()
        answer.connection.close()
    wait_until(lambda: streams(server) == 0, 20, "that no stream is left")


@test
def a_stop_ends_watches(story):
    server = story.server().start()
    answer = watch(server, "a")
    expect(server.terminate() == 0)
    answer.read()  # to the end of it, which comes


# ---- TLS ----------------------------------------------------------------------------------------

def serve_tls(story, certificate, **settings):
    server = story.server(**certificate.settings(**settings))
    server.launch()
    wait_until(server.is_serving, 20, "that it listens")
    return server


def connect_tls(server, certificate, protocols=("h2", "http/1.1")):
    context = ssl.create_default_context(cafile=str(certificate.ca))
    context.set_alpn_protocols(protocols)
    if certificate.cert:
        context.load_cert_chain(certificate.cert, certificate.key)
    host, port = server.address.rsplit(":", 1)
    return http.client.HTTPSConnection(host, int(port), timeout=patient(60), context=context)


def get_over_tls(server, certificate, path, *protocols):
    connection = connect_tls(server, certificate, *protocols)
    connection.request("GET", path)
    return connection.getresponse().read().decode()


def is_let_in(server, certificate):
    try:
        return get_over_tls(server, certificate, "/livez") == "ok\n"
    except OSError:  # TLS 1.3 tells it with the first answer
        return False


@test
def under_tls_only_certificates_of_the_authority_are_let_in(story):
    authority, others = (Authority(story.directory, name) for name in ("ours", "theirs"))
    node, client = authority.issue("node", "IP:127.0.0.1"), authority.issue("client")
    server = serve_tls(story, node)
    wait_until(lambda: is_let_in(server, client), 20, "that the client is let in")
    expect("3.6." in get_over_tls(server, client, "/version", ("http/1.1",)))
    stranger = others.issue("client")
    stranger.ca = client.ca
    expect(not is_let_in(server, stranger), "signed by somebody else")
    client.cert = None
    expect(not is_let_in(server, client), "without a certificate")
    expect(raw(server, b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n").find(b"ok") < 0, "in the clear")


@test
def under_tls_clients_need_no_certificate_where_that_is_said(story):
    authority, others = (Authority(story.directory, name) for name in ("ours", "theirs"))
    node, nobody, client = authority.issue("node", "IP:127.0.0.1"), *map(authority.issue, "nc")
    stranger = others.issue("client")
    nobody.cert, stranger.ca = None, client.ca
    server = serve_tls(story, node, TLS_CLIENT_AUTH="off")
    wait_until(lambda: is_let_in(server, nobody), 20, "that it is let in without a certificate")
    expect(is_let_in(server, client), "with one")
    expect(not is_let_in(server, stranger), "signed by somebody else")


@test
def a_renewed_certificate_is_shown_at_once(story):
    authority = Authority(story.directory, "ours")
    node, client = authority.issue("node", "IP:127.0.0.1"), authority.issue("client")
    server = serve_tls(story, node)
    wait_until(lambda: is_let_in(server, client), 20, "that the client is let in")
    authority.issue("node", "IP:127.0.0.2")
    expect(not is_let_in(server, client), "it has another address now")


@test
def only_a_token_makes_a_user_never_a_certificate(story):
    authority = Authority(story.directory, "ours")
    node, client = authority.issue("node", "IP:127.0.0.1"), authority.issue("root")
    server = serve_tls(story, node)
    wait_until(lambda: is_let_in(server, client), 20, "that the client is let in")
    connection = connect_tls(server, client)
    wait_until(lambda: post(connection, "/v3/kv/put", {"key": text("a")})[0] == 200, 20, "a leader")
    for path, request in (("user/add", {"name": "root", "password": "r"}),
                          ("role/add", {"name": "root"}),
                          ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
        expect(post(connection, "/v3/auth/" + path, request)[0] == 200, path)
    expect(post(connection, "/v3/kv/range", {"key": text("a")}) == (
        400, {"code": 3, "message": "etcdserver: user name is empty"}))
    login = {"name": "root", "password": "r"}
    token = post(connection, "/v3/auth/authenticate", login)[1]["token"]
    for header in (token, "Bearer " + token):
        status, said = post(connection, "/v3/kv/range", {"key": text("a")}, Authorization=header)
        expect(status == 200 and said["count"] == "1", said)


# ---- Rude clients -------------------------------------------------------------------------------

@test
def answers_requests_in_order_however_they_arrive(story):
    server = story.server().start()
    body = json.dumps({"key": text("a")})
    request = f"POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    last = "GET /livez HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
    said = raw(server, (50 * request + last).encode())
    expect(said.count(b"HTTP/1.1 200 OK") == 51 and said.endswith(b"\r\nok\n"), said)
    with dial(server) as connection:
        for byte in last.encode():
            connection.sendall(bytes([byte]))
        expect(connection.makefile("rb").read().endswith(b"\r\nok\n"))


@test
def refuses_a_body_whose_length_is_ambiguous(story):
    server = story.server().start()
    smuggled = b"0\r\n\r\nGET /version HTTP/1.1\r\nHost: a\r\n\r\n"
    for headers in (b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n",
                    b"Transfer-Encoding: xchunked\r\n", b"Content-Length: 5\r\nContent-Length: 42\r\n",
                    b"Content-Length: -5\r\n", b"Content-Length: 5, 42\r\n",
                    b"Content-Length: 5\r\nTransfer-Encoding : chunked\r\n",
                    b"Content-Length: 5\r\nTransfer-Encoding\t: chunked\r\n"):
        said = raw(server, b"POST /v3/kv/range HTTP/1.1\r\nHost: a\r\n" + headers + b"\r\n" + smuggled)
        expect(b" 200 " not in said and b"etcdserver" not in said, headers, said)


@test
def no_web_page_may_call_the_api(story):
    server = story.server().start()
    status, said = post(connect(server), "/v3/kv/put", {"key": text("a")}, Origin="http://evil")
    expect(status == 403 and "Origin" in said["message"], status, said)
    expect(not server.client().get("a").found)


@test
def silent_connections_disturb_nobody(story):
    server = story.server().start()
    beginnings = (b"", b"P", b"POST /v3/kv/put HTTP/1.1\r\nContent-Length: 9\r\n\r\n{")
    silent = [dial(server) for _ in range(300)]
    for number, connection in enumerate(silent):
        connection.sendall(beginnings[number % len(beginnings)])
    server.client().put("a", "1")
    expect(get(server, "/health")[0] == 200)
    for connection in silent:
        connection.close()
    expect(server.terminate() == 0)


@test
def who_hangs_up_before_it_has_said_enough_is_closed_at_once(story):
    """Before those that are merely silent, however long they have been so."""
    server = story.server().start()
    with dial(server), dial(server) as silent, dial(server) as gone:
        gone.sendall(b"P")
        gone.shutdown(socket.SHUT_WR)
        ended, _, _ = select.select([silent, gone], [], [], patient(60))
        expect(ended == [gone], ended)


def dial_crowd(server, count):
    """The server drops a silent connection ten seconds after it has accepted it, and dialling a crowd can take
    longer. So it accepts them all at the end, if the kernel can queue that many."""
    if count < int(pathlib.Path("/proc/sys/net/core/somaxconn").read_text()):
        server.pause()
    crowd = [dial(server) for _ in range(count)]
    server.resume()
    return crowd


@test
def a_crowd_that_says_nothing_is_thinned_out(story):
    allow_files(4096)
    server = story.server(MEMORY_MB=64).start()
    limit = int(server.metric("phalanx_connections_limit"))
    crowd = dial_crowd(server, limit - 10)
    expect(post(connect(server), "/v3/kv/put", {"key": text("a")})[0] == 200)
    expect(server.metric("phalanx_connections_closed_total") == 0, "a connection below the limit was closed")
    for connection in crowd:  # their ten seconds may be over
        connection.close()
    crowd = dial_crowd(server, limit + 44)
    wait_until(lambda: server.metric("phalanx_connections_closed_total") >= 44, 20,
               "that the first ones are closed")
    expect(crowd[0].recv(1) == b"")
    for connection in crowd:
        connection.close()


@test
def unfinished_bodies_delay_no_small_one_and_give_way_to_large_ones(story):
    server = story.server(MEMORY_MB=64).start()
    unfinished = dial(server)
    story.at_end(unfinished.close)
    unfinished.sendall(b"POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 4000000\r\n\r\n{")
    wait_until(lambda: server.metric('phalanx_admission_used_bytes{class="http_uploads"}'), 20, "its reservation")
    expect(post(connect(server), "/v3/kv/put", {"key": text("a")})[0] == 200)
    expect(server.metric('phalanx_admission_refused_total{class="http_uploads"}') == 0)
    expect(post(connect(server), "/v3/kv/put", {"key": text("a"), "value": text(bytes(1 << 19))})[0] == 200)
    server.wait_for_log("body arrives too slowly")
    unfinished.sendall(b" " * 3999999)
    expect(unfinished.recv(12) == b"HTTP/1.1 429")


@test
def bulk_writers_are_slowed_down_and_not_refused(story):
    """Together their bodies are several times what there is memory for."""
    server = story.server(MEMORY_MB=64).start()
    body = json.dumps({"key": text("a"), "value": text(bytes(1 << 19))}).encode()
    head = b"POST /v3/kv/put HTTP/1.1\r\nHost: a\r\n"
    requests = [
        head + b"Content-Length: %d\r\n\r\n%s" % (len(body), body),
        head + b"Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(body), body),
        b"GET /v3/kv/put HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
        b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: a\r\n\r\n"
        b"\x81\xff" + len(body).to_bytes(8, "big") + bytes(4) + body] * 8
    connections = [dial(server) for _ in requests]
    server.pause()  # so that all bodies arrive together
    for connection, request in zip(connections, requests):
        story.at_end(connection.close)
        threading.Thread(target=connection.sendall, args=(request,), daemon=True).start()
    server.resume()
    for connection in connections:
        response = b""
        while b"}" not in response and (more := connection.recv(4096)):
            response += more
        expect(b'{"header"' in response, response)


def ask_without_end(server):
    """Until the server goes: always with more requests in its hands than it has answered."""
    request = b'POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: 14\r\n\r\n{"key":"YQ=="}'
    try:
        with dial(server) as connection:
            while True:
                connection.sendall(200 * request)
                connection.recv(65536)
    except OSError:
        pass


@test
def a_stop_under_load_is_a_stop(story):
    server = story.server().start()
    clients = [threading.Thread(target=ask_without_end, args=(server,)) for _ in range(20)]
    for client in clients:
        client.start()
    expect(get(server, "/health")[0] == 200)
    expect(server.terminate() == 0, server.log())
    for client in clients:
        client.join()


@test
@memory_test
def who_does_not_read_is_sent_no_more(story):
    """Each asks for 64 MB, and looks at none of it."""
    server = story.server(MEMORY_MB=512).start()
    for number in range(64):
        server.client().put(f"large/{number}", random.randbytes(1 << 20))
    request = json.dumps({"key": text("large/"), "range_end": text("large0")})
    head = f"POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: {len(request)}\r\n\r\n"
    lazy = [dial(server) for _ in range(30)]
    for connection in lazy:
        connection.sendall((head + request).encode())
    for number in range(100):
        server.client().put("a", str(number))
    expect(get(server, "/health")[0] == 200)
    server.wait_for_log("an HTTP client is not reading its response", 60)
    with open(f"/proc/{server.process.pid}/status", encoding="ascii") as status:
        used_mb = next(int(line.split()[1]) for line in status if line.startswith("RssAnon:")) // 1024
    story.say(used_mb, "MB in use")
    expect(not story.measures_memory or used_mb < 512, used_mb, "MB are in use")
    for connection in lazy:
        connection.close()


if __name__ == "__main__":
    main()
