"""Random requests for any method: plausible ones, extreme ones, and sizes at each limit."""

KIB = 1024
MIB = 1024 * KIB

# Names, addresses, keys, small responses, administrative requests, values, etcd's requests, log
# entries, etcd's messages, HTTP bodies in base64, and gRPC messages: see src/base/bounds.h.
SIZE_LIMITS = (64, 256, 480, 511, 4 * KIB, 64 * KIB, MIB, 1536 * KIB, 1540 * KIB, 2 * MIB, 3 * MIB,
               4 * MIB)
LIST_LIMITS = (16, 128, 1024, 16384)
LEASES = range(1, 9)

KEYS = (b"\0", b"open/", b"open/1", b"open/2", b"open/3", b"secret", b"secret/", b"secret/1")
# No user, role or node of the test itself is among them.
WORDS = ("x", "y", "x", "y", "all", "near", "off", "3.6", "", "\0", '%s"\\\n\u00e9')


def _is_address(field):
    return "addr" in field.name.lower() or "url" in field.name.lower()


def has_address(method):
    """Whether a request may make a node dial."""
    return "RaftService" in method.path or any(map(_is_address, method.request.DESCRIPTOR.fields))


class Generator:
    """`cluster` gives the current revision, and the only address that requests may name."""

    def __init__(self, random, cluster):
        self.random = random
        self.cluster = cluster
        self._is_extreme = False
        self._texts = []  # (message, field) of each text in the current request
        self._lists = []

    def request(self, method, size=None):
        """With `size`, one text or the whole message has about that many bytes."""
        self._is_extreme = size is None and self.random.random() < 0.2
        self._texts, self._lists = [], []
        message = method.request()
        self._fill(message, depth=0)
        if size is not None and self._texts:
            self._inflate(message, size + self.random.choice((-1, 0, 1)))
        elif self._is_extreme and self._lists and self.random.random() < 0.2:
            self._lengthen()
        self._keep_cluster_usable(method, message)
        return message

    def corrupt(self, data):
        """The same bytes, cut short or with one of them changed."""
        at = self.random.randrange(len(data) + 1)
        return data[:at] + self.random.choice((b"", self.random.randbytes(1) + data[at + 1:]))

    def _keep_cluster_usable(self, method, message):
        """Alarms and voters stop all writes by design, so only the scenario adds them."""
        if method.name == "Alarm" and message.action == 1:
            message.action = 0
        elif method.name == "MemberAdd":
            message.isLearner = True
        elif method.name == "Compact" and not self._is_extreme:
            message.revision = self.cluster.revision - 500

    def _inflate(self, request, size):
        message, field = self.random.choice(self._texts)
        text = getattr(message, field.name)
        padding = b"x" if field.type == field.TYPE_BYTES else "x"
        setattr(message, field.name, text.ljust(size, padding))
        if self.random.random() < 0.5:
            overhead = request.ByteSize() - size
            setattr(message, field.name, text.ljust(size - overhead, padding))

    def _lengthen(self):
        items = self.random.choice(self._lists)
        count = self.random.choice(LIST_LIMITS) + self.random.choice((-1, 0, 1))
        items.extend([items[0]] * (count - len(items)))

    def _fill(self, message, depth):
        message.SetInParent()
        chosen = {self.random.choice([*oneof.fields, oneof.fields[0]]).name
                  for oneof in message.DESCRIPTOR.oneofs
                  if len(oneof.fields) > 1 or self.random.random() < 0.2}
        for field in message.DESCRIPTOR.fields:
            if field.containing_oneof and field.name not in chosen:
                continue
            if depth > 4 or (self._is_extreme and self.random.random() < 0.2):
                continue
            if field.is_repeated:
                self._fill_list(getattr(message, field.name), field, depth)
            elif field.message_type:
                self._fill(getattr(message, field.name), depth + 1)
            else:
                setattr(message, field.name, self._scalar(field))
                if field.cpp_type == field.CPPTYPE_STRING and not _is_address(field):
                    self._texts.append((message, field))

    def _fill_list(self, items, field, depth):
        for _ in range(self.random.choice((0, 0, 1, 1, 2))):
            if field.message_type:
                self._fill(items.add(), depth + 1)
            else:
                items.append(self._scalar(field))
        if items:
            self._lists.append(items)

    def _scalar(self, field):
        if field.type == field.TYPE_BYTES:
            return self._bytes(field.name)
        if field.type == field.TYPE_STRING:
            return self._string(field)
        if field.type == field.TYPE_BOOL:
            return self.random.random() < (0.05 if field.name.startswith("ignore") else 0.4)
        if field.enum_type:
            known = [value.number for value in field.enum_type.values]
            return self.random.choice(known + [-1, 99] * self._is_extreme)
        return self._integer(field)

    def _bytes(self, name):
        if name.endswith("end"):
            return self.random.choice((b"", b"\0", b"\0", b"open0", b"secret0"))
        if name == "value":
            return self.random.randbytes(self.random.choice((0, 8, 100, 5000)))
        return self.random.choice(KEYS)

    def _string(self, field):
        if _is_address(field):
            return ("http://" if "URL" in field.name else "") + self.cluster.unused_address
        return self.random.choice(WORDS)

    def _integer(self, field):
        if self._is_extreme and self.random.random() < 0.5:
            bits = 32 if field.cpp_type in (field.CPPTYPE_INT32, field.CPPTYPE_UINT32) else 64
            if field.cpp_type in (field.CPPTYPE_UINT32, field.CPPTYPE_UINT64):
                return self.random.choice((0, 2**(bits - 1), 2**bits - 1))
            return self.random.choice((-1, -2**(bits - 1), 2**(bits - 1) - 1))
        if field.name.startswith(("min_", "max_")) and self.random.random() < 0.9:
            return 0
        if "rev" in field.name:
            recent = max(1, self.cluster.revision - self.random.randrange(-2, 50))
            return self.random.choice((0, 0, 1, recent, recent))
        if field.name == "client_id":
            return self.random.randrange(1, 10000)
        if field.name in ("lease", "limit", "watch_id") and self.random.random() < 0.5:
            return 0
        return self.random.choice(LEASES)
