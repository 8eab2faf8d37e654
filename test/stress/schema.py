"""The server's methods, taken from its own descriptors so that new RPCs are covered."""

import dataclasses
import re

from google.protobuf import descriptor_pool, message_factory
from support import reflection
from support.story import ROOT


@dataclasses.dataclass(frozen=True)
class Method:
    name: str  # Range
    path: str  # /etcdserverpb.KV/Range
    request: type
    response: type
    has_request_stream: bool
    has_response_stream: bool
    route: str  # the HTTP path; empty if there is none


def _routes():
    source = (ROOT / "src/gateway/routes.c").read_text()
    return {path: "/v3/" + route for route, path in re.findall(r'\{"(\S+)", "(/\S+)"\}', source)}


def read_methods(client):
    """Every method that server reflection lists, by path."""
    pool = descriptor_pool.DescriptorPool()
    routes = _routes()
    methods = {}

    def message_class(name):
        return message_factory.GetMessageClass(pool.FindMessageTypeByName(name.lstrip(".")))

    for file in reflection._files(client):
        pool.Add(file)
        for service in file.service:
            for method in service.method:
                path = f"/{file.package}.{service.name}/{method.name}"
                methods[path] = Method(method.name, path, message_class(method.input_type),
                                       message_class(method.output_type), method.client_streaming,
                                       method.server_streaming, routes.get(path, ""))
    return dict(sorted(methods.items()))
