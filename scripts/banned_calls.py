#!/usr/bin/env python3
"""Finds plumbing that is written again outside its one home. `scripts/lint.py` runs it.

    scripts/banned_calls.py FILE...   paths from the root of the tree, which is the current folder

Only the product's C files are checked: a test may compute its expected result in another way.
"""

import re
import sys
from pathlib import Path
from typing import NamedTuple


class Ban(NamedTuple):
    pattern: str  # a regular expression for the code without its comments
    home: str | None  # the only file that may have it
    instead: str
    files: str = ""  # a regular expression for the start of the paths to which it applies


def calls(*names: str) -> str:
    return rf"(?<![\w.])(?<!->)(?:{'|'.join(names)})\s*\("


BANS = [
    Ban(calls("strftime", "gmtime", "gmtime_r"), "src/base/date.c", "date_print() of base/date.h"),
    Ban(calls("localtime", "localtime_r", "ctime", "ctime_r", "asctime", "asctime_r"), None,
        "date_print() of base/date.h, as dates are in UTC"),
    Ban(calls("strptime"), "src/backup/times.c", "backup_parse_time() of backup/times.h"),
    Ban(r'"TMPDIR"|"/tmp["/]|"/var/tmp["/]', "src/os/temporary_directory.c",
        "temporary_directory() of os/temporary_directory.h"),
    Ban(r'"HOME"|\bpw_dir\b', "src/os/home_directory.c", "home_directory() of os/home_directory.h"),
    Ban(calls("tmpfile", "tmpnam", "tempnam", "mktemp"), None, "mkstemp() or mkdtemp() in temporary_directory()"),
    Ban(calls("curl_easy_unescape", "curl_unescape", "mg_url_decode"), "src/base/percent.c",
        "percent_decode() of base/percent.h"),
    Ban(calls("curl_easy_escape", "curl_escape"), "src/backup/http.c", "backup__http_escape()"),
    Ban(r'(?i)\]\s*=\s*"0123456789abcdef"|"%02x"', None, "sodium_bin2hex(), or json_hex_bytes() of base/json.h"),
    Ban(r"(?i)0x80\s*\|[^;]*&\s*0x3f", None, "OpenSSL's UTF8_putc()"),
    Ban(calls("iconv_open", "OPENSSL_uni2utf8"), None, "text_file_open() of os/text_file.h"),
    Ban(r'(?i)"\\xff\\xfe"|"\\xfe\\xff"', "src/os/text_file.c", "text_file_open() of os/text_file.h"),
    Ban(r'"export "', "src/base/variable.c", "variable_split() of base/variable.h"),
    # A mirror moves whole batches of staged files, in both directions.
    Ban(calls("rename", "renameat", "renameat2"), "cmd/phalanx/shared/new_file.c",
        "cli_new_file_publish() of phalanx/shared/new_file.h",
        files=r"cmd/phalanx/(?!config/mirror/(tree|rollback|attributes)\.c)"),
]

LITERAL_OR_COMMENT = re.compile(r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|(/\*.*?\*/|//[^\n]*)""", re.DOTALL)


def without_comments(source: str) -> str:
    """Keeps the numbers of the lines."""
    return LITERAL_OR_COMMENT.sub(lambda found: "\n" * found[1].count("\n") if found[1] else found[0], source)


def complaints_about(file: str) -> list[str]:
    code = without_comments(Path(file).read_text())
    complaints = []
    for ban in BANS:
        if file != ban.home and re.match(ban.files, file):
            for found in re.finditer(ban.pattern, code):
                line = code.count("\n", 0, found.start()) + 1
                complaints.append(f"{file}:{line}: `{found[0]}` is banned here; use {ban.instead}")
    return complaints


def main() -> int:
    files = [file for file in sys.argv[1:] if re.fullmatch(r"(src|cmd)/.*\.[ch]", file)]
    complaints = [complaint for file in files for complaint in complaints_about(file)]
    for complaint in complaints:
        print(complaint)
    return 1 if complaints else 0


if __name__ == "__main__":
    sys.exit(main())
