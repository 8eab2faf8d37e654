#!/usr/bin/env bash
# Creates a five-region cluster on Fly.io, or updates it, and verifies it with a put and a get.
#
#   deploy/fly.sh APP [--backup BUCKET] [--org ORG] [--regions LIST] [--image REF]
#
#   --backup BUCKET  create this Tigris bucket, back up to it, and restore if all volumes are lost
#   --org ORG        the organization of a new app
#   --regions LIST   five regions, the primary first; default ord,jnb,lhr,sin,fra
#   --image REF      deploy this image instead of building the Dockerfile
#
# A new cluster gets a CLUSTER_KEY, and so mutual TLS. Its keys are saved in
# ~/.config/phalanx/APP.env. Run the script again after any failure: it creates only what is
# missing, and never replaces a secret or destroys anything. It needs flyctl, logged in.
# PHALANX_WAIT_S limits each wait for the cluster; default 300.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
size=5 # BOOTSTRAP_EXPECT in fly.toml
volume_name=phalanx_data
wait_s=${PHALANX_WAIT_S:-300}
app='' bucket='' org='' image='' regions=ord,jnb,lhr,sin,fra

say() {
    echo "fly.sh: $*" >&2
}

fail() {
    say "$@"
    exit 1
}

usage() { # status
    sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//p;}' "${BASH_SOURCE[0]}"
    exit "$1"
}

reject() {
    say "$@"
    exit 2
}

has() { # word list
    [[ " ${2//$'\n'/ } " == *" $1 "* ]]
}

parse_arguments() {
    while [ $# -gt 0 ]; do
        case $1 in
            -h | --help) usage 0 ;;
            --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" && continue ;;
            --backup) bucket=${2:-} ;;
            --org) org=${2:-} ;;
            --regions) regions=${2:-} ;;
            --image) image=${2:-} ;;
            -*) reject "unknown option $1; see --help" ;;
            *)
                [ -z "$app" ] || reject "two app names: $app and $1"
                app=$1 && shift && continue
                ;;
        esac
        [[ ${2:--} != -* ]] || reject "$1 needs a value"
        shift 2
    done
    [ -n "$app" ] || usage 2 >&2
    [[ $app =~ ^[a-z0-9][a-z0-9-]*$ ]] || reject "$app: an app name has lowercase letters, digits and dashes"
    [[ $bucket =~ ^[a-z0-9.-]*$ ]] || reject "--backup $bucket: give the name of a bucket, not a URL"
    [[ $regions =~ ^[a-z]{3}(,[a-z]{3}){4}$ && $(tr , '\n' <<<"$regions" | sort -u | wc -l) -eq $size ]] ||
        reject "--regions $regions: give $size different region codes, separated by commas"
}

# ---- The app's state

# Prints the fields of each object that `fly KIND list` returns, a line per object.
list() { # kind field...
    fly "$1" list --app "$app" --json | awk -F'"' -v wanted="${*:2}" '
        BEGIN { n = split(wanted, names, " ") }
        /^        "/ { value[tolower($2)] = $4 }
        /^    }/ { for (i = 1; i <= n; i++) printf "%s%s", value[names[i]], i < n ? " " : "\n"; split("", value) }'
}

# Runs a command line on a machine, where the CLI finds the cluster key in the environment.
on_machine() { # machine command
    fly ssh console --app "$app" --machine "$1" --quiet --command "sh -c '$2'" </dev/null
}

# ---- Steps

create_app() {
    local apps
    apps=$(fly apps list --quiet | tr -s '[:space:]' ' ')
    has "$app" "$apps" || fly apps create "$app" ${org:+--org "$org"}
}

# Prints a key of the key file, which gets it first if needed: Fly.io never shows a secret again.
saved_key() { # name
    local key
    (umask 077 && mkdir -p "${key_file%/*}" && touch "$key_file") || return
    grep -q "^export $1=" "$key_file" ||
        printf '\nexport %s=%s\n' "$1" "$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')" >>"$key_file" || return
    key=$(sed -n "s/^export $1=//p" "$key_file")
    [[ $key =~ ^[0-9a-fA-F]{64}$ ]] || fail "$key_file: $1 must appear once, with 64 hexadecimal digits"
    echo "$key"
}

# Secrets go through stdin, where other processes cannot read them. The next deploy applies them.
stage_secrets() { # NAME=value...
    printf '%s\n' "$@" | fly secrets import --app "$app" --stage
}

# An app with volumes may have data and clients, which a sudden key would lock out.
set_cluster_key() {
    local key volumes
    if has CLUSTER_KEY "$secrets" || has TLS_CERT "$secrets"; then return; fi
    volumes=$(list volumes id)
    if [ -n "$volumes" ]; then
        say "warning: $app already has volumes and no CLUSTER_KEY, so it stays without one." \
            "To turn it on, see docs/deployment.md"
        return
    fi
    key=$(saved_key PHALANX_CLUSTER_KEY)
    say "the new cluster requires mutual TLS; its key is in $key_file"
    stage_secrets "CLUSTER_KEY=$key"
}

set_up_backup() {
    local key settings=("BACKUP_URL=s3://$bucket/$app" BACKUP_RESTORE=auto)
    if has BACKUP_URL "$secrets"; then
        say "$app already has a BACKUP_URL, which stays as it is"
        return
    fi
    has AWS_ACCESS_KEY_ID "$secrets" || fly storage create --app "$app" --name "$bucket"
    if ! has BACKUP_KEY "$secrets"; then
        key=$(saved_key BACKUP_KEY)
        settings+=("BACKUP_KEY=$key")
    fi
    stage_secrets "${settings[@]}"
}

create_volumes() {
    local region volumes
    for region in $machine_regions; do
        has "$region" "${regions//,/ }" ||
            fail "$app has a machine in $region, which is not among $regions; pass --regions"
    done
    # Scaling would destroy the second one.
    [ -z "$(sort <<<"$machine_regions" | uniq -d)" ] ||
        fail "$app has two machines in one region; see 'Move a machine' in docs/deployment.md"
    volumes=$(list volumes name region | tr ' ' :)
    for region in ${regions//,/ }; do
        has "$volume_name:$region" "$volumes" ||
            fly volumes create $volume_name --app "$app" --region "$region" --size 1 --yes
    done
}

# A deploy leaves stopped machines stopped, and waits for a quorum after each of the others.
start_machines() {
    local machine stopped
    stopped=$(list machine id state | awk '$2 == "stopped" { print $1 }')
    for machine in $stopped; do
        fly machine start "$machine" --app "$app"
    done
}

deploy() {
    (cd "$root" && fly deploy --app "$app" --ha=false --primary-region "${regions%%,*}" ${image:+--image "$image"})
}

# ---- Verification

wait_for() { # advice command...
    local output deadline=$((SECONDS + wait_s))
    until output=$("${@:2}" 2>&1); do
        [ $SECONDS -lt $deadline ] || fail "gave up after $wait_s s: $output"$'\n'"$1"
        sleep 3
    done
}

voters() { # machine
    on_machine "$1" "phalanx members" | awk '$3 == "voter" || $3 == "leader" { print $1 }'
}

has_all_voters() { # machine
    [ "$(voters "$1" | wc -l)" -ge $size ]
}

check_members() { # machine...
    local names name crowded
    wait_for "$app has fewer than $size voters; see 'phalanx members'" has_all_voters "$1"
    names=$(voters "$1")
    for name in $names; do
        has "$name" "$*" || fail "the voter $name has no machine; run 'phalanx member replace $name NEW'." \
            "See 'Replace a machine' in docs/deployment.md"
    done
    crowded=$(list machine region | sort | uniq -c | awk '$1 > 2 { print $2 }')
    [ -z "$crowded" ] ||
        fail "losing the region $crowded would cost the quorum; see 'Move a machine' in docs/deployment.md"
}

verify() { # machine...
    local machine value=$RANDOM$RANDOM key=phalanx/fly.sh found
    for machine in "$@"; do
        say "waiting for machine $machine"
        wait_for "See 'fly logs --app $app --machine $machine'. A new machine does not start on the volume of a \
destroyed one: see 'Replace a machine' in docs/deployment.md" on_machine "$machine" "phalanx health"
    done
    check_members "$@"
    on_machine "$1" "phalanx put $key $value -timeout 30s" >/dev/null
    for machine in "${@:2}"; do
        found=$(on_machine "$machine" "phalanx get $key -timeout 30s")
        [ "${found%$'\r'}" = "$value" ] || fail "machine $machine returned '$found' for $key, not '$value'"
    done
    on_machine "$1" "phalanx delete $key -timeout 30s" >/dev/null
    # shellcheck disable=SC2016 # the machine expands it
    [ -z "$bucket" ] ||
        wait_for "The backup does not work; see docs/backup.md" on_machine "$1" 'phalanx backup list "$BACKUP_URL"'
}

parse_arguments "$@"
command -v fly >/dev/null || fail "there is no fly command: install flyctl, then run 'fly auth login'"
key_file=${XDG_CONFIG_HOME:-$HOME/.config}/phalanx/$app.env
trap '[ $? -eq 0 ] || say "failed; fix the cause and run the same command again"' EXIT

create_app
secrets=$(list secrets name)
set_cluster_key
[ -z "$bucket" ] || set_up_backup
machine_regions=$(list machine region)
machine_count=$(wc -w <<<"$machine_regions")
[ "$machine_count" -ge $size ] || create_volumes
start_machines
deploy
# Without --region, all new machines would go to the region of the first.
[ "$machine_count" -ge $size ] || fly scale count $size --app "$app" --region "$regions" --max-per-region 1 --yes
machines=$(list machine id)
# shellcheck disable=SC2086 # a list of IDs
verify $machines

say "$app is running: a put on one machine was read on all the others"
if [ -e "$key_file" ]; then
    say "keep a copy of its keys, which clients and restores need. Load them with: . $key_file"
fi
say "connect with: fly proxy 9000 --app $app & phalanx status -all"
