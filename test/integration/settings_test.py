#!/usr/bin/env python3
"""The server's settings as an operator meets them: exit status, output, and nothing touched."""
import os
import subprocess
import sys
import tempfile
import unittest

from support.story import SERVER

KEY = "00112233445566778899aabbccddeeff" * 2


def run(*flags, **variables):
    environment = {"PATH": os.environ["PATH"], **variables}
    return subprocess.run([SERVER, *flags], env=environment, capture_output=True, text=True,
                          timeout=120, check=False)


class SettingsTest(unittest.TestCase):
    def assert_refused(self, result, *pieces):
        self.assertEqual(result.returncode, 2)
        self.assertEqual(result.stdout, "")
        lines = result.stderr.splitlines()
        self.assertEqual(len(lines), 1, result.stderr)
        for piece in pieces:
            self.assertIn(piece, lines[0])

    def test_prints_help_within_100_columns(self):
        result = run("--help", TICK_MS="nonsense")
        self.assertEqual(result.returncode, 0)
        self.assertIn("DATA_DIR", result.stdout)
        self.assertLessEqual(max(map(len, result.stdout.splitlines())), 100)

    def test_prints_its_version(self):
        result = run("-version")
        self.assertEqual(result.returncode, 0)
        self.assertRegex(result.stdout, r"^phalanx-server \d+\.\d+\.\d+ \(\w+\)\nwith gRPC 1\.\d+\.\d+, LMDB .*\n$")

    def test_checks_settings_and_prints_them(self):
        result = run("--check-config", "--node-id=a", TICK_MS="50", ELECTION="8", HEARTBEAT="3")
        self.assertEqual(result.returncode, 0)
        self.assertIn("NODE_ID=a\n", result.stdout)
        self.assertIn("TICK_MS=50\n", result.stdout)
        self.assertIn("three times", result.stderr)

    def test_finds_nothing_to_warn_of_in_the_recipe_of_the_documentation(self):
        with tempfile.TemporaryDirectory() as folder:  # only root can create the default, /data
            result = run("--check-config", DATA_DIR=folder, TICK_MS="100", ELECTION="10", HEARTBEAT="3")
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_checks_the_files_that_a_start_would_need(self):
        with tempfile.TemporaryDirectory() as folder:
            there = os.path.join(folder, "there")
            with open(there, "w", encoding="ascii") as file:
                file.write("no key\n")
            missing = os.path.join(folder, "missing.pem")
            files = {"TLS_CERT": missing, "TLS_KEY": missing, "TLS_CA": missing}
            self.assert_refused(run("--check-config", DATA_DIR=folder, **files), missing,
                                "cannot be read")
            self.assert_refused(run("--check-config", DATA_DIR=there), "DATA_DIR=", "directory")
            self.assert_refused(run("--check-config", DATA_DIR=os.path.join(there, "x")),
                                "DATA_DIR=", "directory")
            self.assert_refused(run("--check-config", GOSSIP_KEY_FILE=missing),
                                "GOSSIP_KEY_FILE=", "No such file")
            self.assert_refused(run("--check-config", GOSSIP_KEY_FILE=there), "must hold")
            link = os.path.join(folder, "link")
            os.symlink(missing, link)
            self.assert_refused(run("--check-config", DATA_DIR=link), "DATA_DIR=", "No such file")
            os.unlink(link)
            new = os.path.join(folder, "a", "b")
            self.assertEqual(run("--check-config", DATA_DIR=new).returncode, 0)
            self.assertEqual(os.listdir(folder), ["there"])

    def test_takes_the_key_from_a_file(self):
        with tempfile.NamedTemporaryFile("w", encoding="ascii") as file:
            file.write(f"{KEY}\n{KEY[::-1]}\n")
            file.flush()
            result = run("--check-config", GOSSIP_KEY_FILE=file.name)
            self.assertEqual(result.returncode, 0, result.stderr)
            self.assertIn("GOSSIP_KEY=(set)\n", result.stdout)
            self.assert_refused(run("--check-config", GOSSIP_KEY_FILE=file.name, GOSSIP_KEY=KEY),
                                "without GOSSIP_KEY")

    def test_keeps_the_key_from_whoever_lists_processes(self):
        twice = ["--gossip-key", KEY, "--gossip-key", KEY[::-1]]
        for flags in (["--gossip-key", KEY], [f"-gossip-key={KEY}"], twice):
            with tempfile.TemporaryDirectory() as folder, subprocess.Popen(
                    [SERVER, *flags, "--data-dir", folder, "--grpc-addr=127.0.0.1:0",
                     "--debug-addr=127.0.0.1:0"], stderr=subprocess.PIPE, text=True) as server:
                for line in server.stderr:
                    self.assertNotIn(KEY, line)
                    if "msg=serving" in line:
                        break
                with open(f"/proc/{server.pid}/cmdline", encoding="ascii") as file:
                    shown = file.read()
                server.terminate()
                self.assertEqual(server.wait(timeout=120), 0)
                self.assertIn("gossip-key", shown)
                self.assertNotIn(KEY, shown)

    def test_does_not_repeat_the_value_of_a_flag_it_does_not_know(self):
        result = run(f"--gosip-key={KEY}")
        self.assert_refused(result, "--gosip-key")
        self.assertNotIn(KEY, result.stderr)
        result = run("--gossip-key=", KEY)
        self.assert_refused(result, "must be a flag")
        self.assertNotIn(KEY, result.stderr)

    def test_refuses_a_bad_value_before_it_touches_anything(self):
        with tempfile.TemporaryDirectory() as folder:
            data_dir = os.path.join(folder, "data")
            result = run(DATA_DIR=data_dir, GRPC_ADDR="localhost")
            self.assert_refused(result, 'GRPC_ADDR="localhost"', "host:port")
            self.assertFalse(os.path.exists(data_dir))

    def test_refuses_what_it_does_not_know(self):
        self.assert_refused(run("--bogus"), '"--bogus"', "--help")
        self.assert_refused(run("data"), '"data"', "--help")

    def test_refuses_to_run_alone_when_told_of_others(self):
        self.assert_refused(run(PEERS="node-1,node-2=h:1"), 'PEERS="node-1,node-2=h:1"', "NODE_ID")
        self.assert_refused(run(SEEDS="[fdaa::1]:7946"), "BOOTSTRAP_EXPECT=", "how many")

    def test_takes_one_way_out_of_a_wrong_name(self):
        self.assert_refused(run("--adopt", "--rejoin", NODE_ID="a"), '"--adopt"', "--rejoin")

    def test_keeps_a_value_of_many_lines_on_one(self):
        self.assert_refused(run(LOG_LEVEL="in\nfo\x1b[31m"), 'LOG_LEVEL="in\\nfo\\u001b[31m"')


if __name__ == "__main__":
    if not os.access(SERVER, os.X_OK):
        print(f"no server at {SERVER}")
        sys.exit(77)
    unittest.main(verbosity=2)  # which tells why one was skipped
