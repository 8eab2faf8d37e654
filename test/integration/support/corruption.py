"""Corrupts stored files."""


def flip(path, pattern, offset=None):
    """One bit of every copy of these bytes, in the middle, or `offset` bytes from their start; returns
    how many there were."""
    data = bytearray(path.read_bytes())
    count = 0
    at = data.find(pattern)
    while at >= 0:
        data[at + (len(pattern) // 2 if offset is None else offset)] ^= 0x10
        count += 1
        at = data.find(pattern, at + 1)
    with open(path, "r+b") as file:  # in place: it may be in use
        file.write(data)
    return count
