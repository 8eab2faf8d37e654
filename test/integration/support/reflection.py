"""What a server tells of its services and messages, read without any message classes."""

from support.story import expect, patient

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

REFLECTION = ("grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection")
BY_FILENAME, BY_SYMBOL, BY_EXTENSION, EXTENSIONS_OF, LIST_SERVICES = 3, 4, 5, 6, 7
FILES, SERVICES, ERROR = 4, 6, 7


def varint(data, at):
    number = shift = 0
    while True:
        byte = data[at]
        at += 1
        number |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            return number, at


def fields(data):
    """A message's fields as (number, value) pairs."""
    found = []
    at = 0
    while at < len(data):
        tag, at = varint(data, at)
        value, at = varint(data, at)
        if tag & 7 == 2:
            value, at = data[at:at + value], at + value
        found.append((tag >> 3, value))
    return found


def pick(data, number):
    return [value for field, value in fields(data) if field == number]


def reflect(client, service, *questions):
    ask = client.channel.stream_stream(f"/{service}/ServerReflectionInfo")
    return list(ask(iter(questions), timeout=patient(10)))


def file_names(answer):
    (files,) = pick(answer, FILES)
    return {descriptor_pb2.FileDescriptorProto.FromString(data).name for data in pick(files, 1)}


def string_field(number, text):
    data = text if isinstance(text, bytes) else text.encode()
    expect(len(data) < 128)
    return bytes([number << 3 | 2, len(data)]) + data


# ---- Methods ------------------------------------------------------------------------------------

# Where a field of each kind makes no request that could be answered.
_LEADER = {"name": b"a", "key": b"a/1", "rev": 1, "lease": 1}
_SPECIAL = {
    "phalanx.v1.ScanRequest": {"start": b"a", "end": b"b"},
    "etcdserverpb.WatchRequest": {"create_request": {"key": b"a"}},
    "v3electionpb.ProclaimRequest": {"leader": _LEADER},
    "v3electionpb.ResignRequest": {"leader": _LEADER},
    "etcdserverpb.AuthRoleGrantPermissionRequest": {"name": "a", "perm": {"key": b"a"}},
}


def _files(client):
    """All files, each after those that it imports."""
    (answer,) = reflect(client, REFLECTION[0], string_field(LIST_SERVICES, "*"))
    files = {}
    for item in pick(pick(answer, SERVICES)[0], 1):
        (answer,) = reflect(client, REFLECTION[0],
                            string_field(BY_SYMBOL, pick(item, 1)[0].decode()))
        for data in pick(pick(answer, FILES)[0], 1):
            file = descriptor_pb2.FileDescriptorProto.FromString(data)
            files[file.name] = file
    ordered = []

    def add(file):
        for name in file.dependency:
            add(files[name])
        if file not in ordered:
            ordered.append(file)

    for file in files.values():
        add(file)
    return ordered


def _fill(message):
    """Something in each field, but not in those of inner messages."""
    for field in message.DESCRIPTOR.fields:
        if field.is_repeated or field.containing_oneof:
            continue
        if field.type == field.TYPE_BYTES:
            setattr(message, field.name, b"a")
        elif field.type == field.TYPE_STRING:
            setattr(message, field.name, "a")
        elif field.type in (field.TYPE_INT64, field.TYPE_UINT64):
            setattr(message, field.name, 1)


def methods(client):
    """Pairs of each method's full name and a request of it that could be answered, as bytes."""
    pool = descriptor_pool.DescriptorPool()
    files = _files(client)
    for file in files:
        pool.Add(file)
    for file in files:
        for service in pool.FindFileByName(file.name).services_by_name.values():
            for method in service.methods:
                request = message_factory.GetMessageClass(method.input_type)()
                if method.input_type.full_name in _SPECIAL:
                    request = type(request)(**_SPECIAL[method.input_type.full_name])
                else:
                    _fill(request)
                yield f"{service.full_name}/{method.name}", request.SerializeToString()
