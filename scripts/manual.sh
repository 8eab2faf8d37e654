#!/usr/bin/env bash
# Write the manual pages and the shells' completions, from what the programs say
# of themselves, so that they cannot say anything else. The build runs it.
#
#   scripts/manual.sh PHALANX-SERVER PHALANX FOLDER
set -euo pipefail

server=${1:?the server} client=${2:?the command line} folder=${3:?where to}
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
version=$("$client" version | cut -d' ' -f2)

# As troff wants it: nothing in a text is a request, and a dash is one that can be copied.
escape='s/\\/\\e/g; s/-/\\-/g; s/^[.'"'"']/\\\&&/'

title() { # name section what-it-is
    echo ".\\\" Made by scripts/manual.sh from the program's own help."
    echo ".TH ${1^^} $2 \"\" \"Phalanx $version\" \"Phalanx\""
    echo ".SH NAME"
    echo "$1 \\- $3"
    echo ".SH SYNOPSIS"
}

literal() { # text as it stands
    echo ".nf"
    sed "$escape"
    echo ".fi"
}

# ---- phalanx(1) ----------------------------------------------------------------------------------

# "put", "snapshot save": the words in small letters that begin each line of the list.
commands() {
    "$client" help all | sed -nE 's/^  ([a-z-]+( [a-z-]+)?)( \[?[A-Z].*|  .*)$/\1/p'
}

# The flags that a command's help calls common, with their usual texts.
common_flags() {
    "$client" help put | sed '1,/^Flags, common/d'
}

# A command lists a common flag only if it has a text of its own for that flag.
describe_commands() {
    local command
    while read -r command; do
        # shellcheck disable=SC2086 # its words are arguments
        "$client" help $command
        echo "== end"
    done < <(commands) | grep -vxFf <(common_flags) | sed "$escape" | awk '
        !is_open {
            at = index($0, ": ")
            print ".SS \"" substr($0, 1, at - 1) "\"\n" substr($0, at + 2) "."
            is_open = 1
            next
        }
        $0 == "== end" {
            if (flags) printf ".PP\n.nf\n%s.fi\n", flags
            flags = ""
            is_open = 0
            next
        }
        /^  \\-/ { flags = flags $0 "\n"; next }
        !/^Flags, / { print $0 == "" ? ".PP" : $0 "\n.br" }'
}

describe_guides() {
    echo ".SH GUIDES"
    echo "The guides are in /usr/share/doc/phalanx/docs, or in share/doc/phalanx/docs below another prefix."
    printf '.TP\n.I %s\n%s\n' \
        install.md "A secure cluster on Linux hosts, in Docker, on Kubernetes or on Fly.io." \
        use.md "Keys, history and rollback, configuration files, service discovery and locks." \
        operate.md "Monitoring, backups, restarts, upgrades, hosts, disk space and latency." \
        secure.md "Who can connect, credentials, key rotation, and a compromise." \
        recovery.md "Deleted keys, a lost quorum, restores and corruption." \
        'from\-etcd.md' "A conversion in place, an import, and the way back." \
        guarantees.md "What holds, the limits, and the speed." \
        troubleshooting.md "Exit statuses and messages." \
        README.md "The index, which also lists the reference."
}

client_page() {
    title phalanx 1 "the command line of a Phalanx cluster"
    echo ".B phalanx"
    echo ".I command"
    echo "[arguments] [flags]"
    echo ".SH COMMANDS"
    describe_commands
    echo ".SH FLAGS OF MOST COMMANDS"
    echo "Flags go before or after the arguments, with one dash or two; \\-\\- ends them."
    echo ".PP"
    common_flags | literal
    echo ".SH ADDRESSES AND EXIT STATUSES"
    "$client" help all | sed -n '/^`phalanx help/,$p' | literal
    describe_guides
    echo ".SH SEE ALSO"
    echo ".BR phalanx\\-server (8)"
}

# ---- phalanx-server(8) ---------------------------------------------------------------------------

# The table of --help, whose columns begin where its heading's words do.
describe_settings() {
    "$server" --help | sed "$escape" | sed 's/\\-/-/g' | awk '
        function column(from, to) {
            value = to ? substr($0, from, to - from) : substr($0, from)
            gsub(/^ +| +$/, "", value)
            gsub(/-/, "\\-", value)
            return value
        }
        /^  VARIABLE/ {
            flag = index($0, "FLAG"); usual = index($0, "DEFAULT"); meaning = index($0, "MEANING")
            next
        }
        flag && NF {
            name = column(1, flag)
            option = column(flag, usual)
            print ".TP\n.B " (name ? name ", " : "") option
            if (column(usual, meaning)) print "(default: " column(usual, meaning) ")"
            print column(meaning)
        }'
}

describe_exits() {
    sed -nE 's|^ *SERVER_EXIT_[A-Z_]+ = ([0-9]+), */\* (.*) \*/$|\1 \2|p' "$here/../src/os/exit_status.h" |
        sed "$escape" | while read -r status meaning; do
        printf '.TP\n.B %s\n%s\n' "$status" "$meaning"
    done
}

server_page() {
    title phalanx-server 8 "one node of a replicated key\\-value store"
    echo ".B phalanx\\-server"
    echo "[flag ...]"
    echo ".SH SETTINGS"
    echo "Each is an environment variable and a flag. The flag wins; empty means unset."
    describe_settings
    echo ".SH FILES"
    printf '.TP\n.I %s\n%s\n' /etc/phalanx/phalanx.env \
        "Settings of the systemd unit phalanx.service, one NAME=value a line." \
        /var/lib/phalanx "Its data directory."
    echo ".SH SIGNALS"
    echo "SIGTERM and SIGINT shut it down gracefully. SIGHUP makes it read its certificates again."
    echo ".SH EXIT STATUS"
    describe_exits
    describe_guides
    echo ".SH SEE ALSO"
    echo ".BR phalanx (1), phalanx\\-etcd (8)"
}

# ---- phalanx-etcd(8) -----------------------------------------------------------------------------

etcd_page() {
    title phalanx-etcd 8 "a Phalanx node that is started the way etcd is"
    echo ".B phalanx\\-etcd"
    echo "[flag of etcd ...] [\\-\\- flag of phalanx\\-server ...]"
    echo ".SH DESCRIPTION"
    "$server" --etcd --help | sed '/:$/,$d' | literal
    "$server" --etcd --help | sed -n '/:$/,$p' | sed "$escape" | awk '
        /:$/ { sub(/:$/, ""); print ".SH " toupper($0); next }
        NF { print ".TP\n.B " $1; sub(/^ *[^ ]+ +/, ""); print }'
    describe_guides
    echo ".SH SEE ALSO"
    echo ".BR phalanx\\-server (8)"
}

# ---- All of them ---------------------------------------------------------------------------------

# A script names the program as it was called, and the build's path must not be installed.
completion() { # shell
    (exec -a phalanx "$client" completion "$1")
}

mkdir -p "$folder"
client_page >"$folder/phalanx.1"
server_page >"$folder/phalanx-server.8"
etcd_page >"$folder/phalanx-etcd.8"
completion bash >"$folder/phalanx.bash"
completion fish >"$folder/phalanx.fish"
completion zsh >"$folder/_phalanx"
