#!/usr/bin/env python3
"""A call flows one way through src/rpc/server: no stage leads back to an earlier one, and link cycles stay small.
The files of src/lifecycle form no cycle at all."""
import pathlib
import re
import sys

STAGES = ["accept.c", "receive.c", "authorize.c", "kv_service.c", "send.c", "finish.c"]
OBSERVERS = ["use.c", "load.c", "audit.c", "access.c"]
CYCLE_FILES_MAX = 3

NOT_CODE = re.compile(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"|(?<=\bstruct )\w+', re.DOTALL)
DEFINITION = re.compile(r"^(?!static|typedef|#)[a-zA-Z][^\n(=;]*?\b((?:rpc|lifecycle)_\w+)(?:\([^;{]*\{| =)",
                        re.MULTILINE)


def reachable(sources):
    """For each file, the files whose functions and objects it uses, directly or through others."""
    code = {name: NOT_CODE.sub("", text) for name, text in sources.items()}
    home = {symbol: name for name, text in code.items() for symbol in DEFINITION.findall(text)}
    reached = {name: {home[word] for word in re.findall(r"\w+", text) if word in home} - {name}
               for name, text in code.items()}
    for through in code:
        for targets in reached.values():
            if through in targets:
                targets |= reached[through]
    return reached


def complaints(sources):
    reached = reachable(sources)
    for cycle in {tuple(sorted(other for other in reached[name] if name in reached[other])) for name in reached}:
        if len(cycle) > CYCLE_FILES_MAX:
            yield f"these files form a link cycle: {' '.join(cycle)}"
    for index, stage in enumerate(STAGES):
        if not reached[stage].issuperset(STAGES[index + 1:]):
            yield f"{stage} does not lead to all later stages"
        for earlier in reached[stage].intersection(STAGES[:index]):
            yield f"{stage} leads back to {earlier}"
    for observer in OBSERVERS:
        for stage in reached[observer].intersection(STAGES):
            yield f"{observer} only observes calls, but leads to {stage}"


def read_sources(folder):
    return {path.name: path.read_text() for path in (pathlib.Path(__file__).resolve().parents[1] / folder).glob("*.c")}


def main():
    if cycle := sorted(name for name, reached in reachable(read_sources("src/lifecycle")).items() if name in reached):
        sys.exit(f"these files of src/lifecycle call each other: {' '.join(cycle)}")
    sources = read_sources("src/rpc/server")
    planted = {**sources, "audit.c": sources["audit.c"] + "static void planted(void) { rpc__call_begin(0); }"}
    found = " ".join(complaints(planted))
    if not all(kind in found for kind in ("link cycle", "leads back", "only observes")):
        sys.exit("self test: a call from audit.c to authorize.c was not noticed")
    sys.exit("\n".join(complaints(sources)) or None)


if __name__ == "__main__":
    main()
