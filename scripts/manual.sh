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

# Flags that many commands take are told once, at the end.
describe_commands() {
    local command
    while read -r command; do
        # shellcheck disable=SC2086 # its words are arguments
        "$client" help $command
        echo "== end"
    done < <(commands) | sed "$escape" | awk '
        function flush_flags(i) {
            if (own) printf ".PP\n.nf\n%s.fi\n", own
            own = ""
        }
        NR == FNR { seen[$0]++; text[NR] = $0; next }
        END {
            begins = 1
            for (i = 1; i <= NR; i++) {
                line = text[i]
                if (line == "== end") { flush_flags(); begins = 1 }
                else if (begins) {
                    at = index(line, ": ")
                    print ".SS \"" substr(line, 1, at - 1) "\"\n" substr(line, at + 2) "."
                    begins = 0
                }
                else if (line ~ /^  \\-/ && seen[line] > 5) { if (!told[line]++) common = common line "\n" }
                else if (line ~ /^  \\-/) own = own line "\n"
                else if (line !~ /^Flags, /) print line == "" ? ".PP" : line "\n.br"
            }
            print ".SH FLAGS OF MOST COMMANDS\nBefore or after the arguments, with one dash or two; "\
                "\\-\\- ends them.\n.PP\n.nf\n" common ".fi"
        }'
}

client_page() {
    title phalanx 1 "the command line of a Phalanx cluster"
    echo ".B phalanx"
    echo ".I command"
    echo "[arguments] [flags]"
    echo ".SH COMMANDS"
    describe_commands
    echo ".SH ADDRESSES AND EXIT STATUSES"
    "$client" help all | sed -n '/^`phalanx help/,$p' | literal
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
    echo "SIGTERM and SIGINT stop it in order. SIGHUP makes it read its certificates again."
    echo ".SH EXIT STATUS"
    describe_exits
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
