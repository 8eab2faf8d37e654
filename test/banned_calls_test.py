#!/usr/bin/env python3
"""The linter's banned calls: each is found outside its home, and similar code is not."""
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[1] / "scripts/banned_calls.py"

# Banned code, its home, and the most similar innocent code.
CASES = [
    ('strftime(text, 9, "%F", &utc);', "src/base/date.c", 'my_strftime(text); /* not strftime() */'),
    ("localtime_r(&at, &parts);", None, "status.st_ctime = clock->ctime(0);"),
    ('strptime(text, "%F", &date);', "src/backup/times.c", "// strptime() takes more"),
    ('getenv("TMPDIR");', "src/os/temporary_directory.c", 'fail("set TMPDIR, or free /var/tmp");'),
    ('mkdtemp((char[]){"/tmp/a.XXXXXX"});', "src/os/temporary_directory.c", 'open("/tmpfs/a", 0);'),
    ("tmpfile();", None, "mkstemp(path);"),
    ("curl_easy_unescape(NULL, text, 0, &len);", "src/base/percent.c", "cli_unescape(text, data, &len);"),
    ("curl_easy_escape(NULL, text, 0);", "src/backup/http.c", "backup__http_escape(text);"),
    ('const char digits[] = "0123456789ABCDEF";', None, 'strspn(text, "0123456789abcdef");'),
    ('snprintf(text + 2 * i, 3, "%02x", data[i]);', None, r'printf("\\x%02x", data[0]);'),
    ("*to++ = 0x80 | (code & 0x3f);", None, "*to++ = 0x80 | (number & 0x7f);"),
    ('iconv_open("UTF-8", "UTF-16");', None, "text_file_open(fd);"),
    (r'memcmp(text, "\xff\xfe", 2);', "src/os/text_file.c", r'memcmp(text, "\xff\xff", 2);'),
    ('strncmp(line, "export ", 7);', "src/base/variable.c", 'strcmp(command, "export");'),
    ("rename(draft, path);", "cmd/phalanx/shared/new_file.c", "rename(a, b); /* outside the CLI */"),
]


def check(file, code):
    """Puts `code` on line 3, after a comment and after literals that look like the start of one."""
    with tempfile.TemporaryDirectory() as root:
        path = Path(root, file)
        path.parent.mkdir(parents=True)
        path.write_text(f"/* It's a\n * comment. */\nf('\"', \"file:///*\"); {code} /* end */\n")
        done = subprocess.run([sys.executable, SCRIPT, file], cwd=root, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


class BannedCalls(unittest.TestCase):
    def test_each_is_reported_with_its_line_and_its_replacement(self):
        for banned, _, _ in CASES:
            status, output = check("cmd/phalanx/new.c", banned)
            self.assertEqual(status, 1, banned)
            self.assertRegex(output, r"\Acmd/phalanx/new.c:3: .* is banned here; use .+\n\Z")

    def test_a_home_may_have_only_its_own(self):
        for banned, home, _ in CASES:
            if home:
                self.assertEqual(check(home, banned), (0, ""))
        self.assertEqual(check("src/base/date.c", 'getenv("TMPDIR");')[0], 1)

    def test_similar_code_and_tests_pass(self):
        self.assertEqual(check("src/kv/new.c", "\n".join(innocent for _, _, innocent in CASES)), (0, ""))
        self.assertEqual(check("test/unit/new_test.c", "\n".join(banned for banned, _, _ in CASES)), (0, ""))


if __name__ == "__main__":
    unittest.main()
