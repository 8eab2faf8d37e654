#!/bin/bash
# Starts phalanx-etcd in the image for etcd's users. It follows the conventions of etcd's own image,
# or those of Bitnami's where a volume or a variable shows that the container was written for it.
# Existing data outranks these signs.
# The name under which this script is called selects what it does:
#
#   etcd             start the server, or one of etcd's proxies
#   etcd-default     the image's default command: run.sh in Bitnami's layout, and otherwise etcd
#   run.sh           Bitnami's default command, which also reads Bitnami's configuration file and
#                    requires ETCD_ROOT_PASSWORD or ALLOW_NONE_AUTHENTICATION
#   setup.sh         the checks of run.sh, without a start
#   entrypoint.sh    run the arguments
#   healthcheck.sh   etcdctl endpoint health, with this member's credentials
set -euo pipefail

bitnami_data=/bitnami/etcd/data
bitnami_home=/opt/bitnami/etcd
bitnami_user=1001
flags=()

# Empty files in the data directory, which keep a decision of the first start for the later ones.
etcd_image_marker=from-etcd-image
password_marker=restored-with-password

warn() {
    echo "etcd: warning: $*" >&2
}

refuse() {
    echo "etcd: $*" >&2
    exit 2
}

is_yes() {
    [[ ${1,,} =~ ^(1|yes|true)$ ]]
}

is_check() { # argument...
    [[ $* =~ -check-con(fig|version) ]]
}

holds_data() { # directory
    [ -d "$1/member" ] || [ -e "$1/log" ]
}

# ---- The layout ----------------------------------------------------------------------------------

# The value of a flag of etcd, or of its variable.
option() { # name argument...
    local name=$1 variable=ETCD_${1//-/_} value
    variable=${variable^^}
    value=${!variable:-}
    while shift && [ $# -gt 0 ]; do
        case $1 in
            -"$name" | --"$name") value=${2:-} ;;
            -"$name"=* | --"$name"=*) value=${1#*=} ;;
        esac
    done
    echo "$value"
}

# Like `option`, but a configuration file replaces the flags and variables.
setting() { # name argument...
    local file
    file=$(option config-file "${@:2}")
    if [[ -f $file && -r $file ]]; then
        sed -nE "s/^[ \"]*$1\"? *: *[\"']?([^\"',#[:space:]]*).*/\1/p" "$file"
    else
        option "$@"
    fi
}

data_directory() { # argument...
    local directory name
    directory=$(setting data-dir "$@")
    name=$(setting name "$@")
    echo "${directory:-${name:-default}.etcd}"
}

# A relative data directory is below /var/lib/etcd in new images of etcd, below / in old ones, and
# below its home in Bitnami's.
choose_working_directory() { # data directory
    local parent
    [ "$PWD" = / ] || return 0
    for parent in /var/lib/etcd / $bitnami_home; do
        if [[ $1 != /* ]] && holds_data "$parent/$1"; then
            cd "$parent"
            return
        fi
    done
    [ ! -d /var/lib/etcd ] || cd /var/lib/etcd
}

# Bitnami's image names a data directory, so only etcd's image can have left a database in the
# default one. A store that Phalanx has served without the marker may rely on Bitnami's variables.
was_run_by_etcd_image() { # argument...
    local directory
    directory=$(data_directory "$@")
    [[ -e $directory/$etcd_image_marker || (-e $directory/member/snap/db && ! -e $directory/log) ]] &&
        ! holds_data $bitnami_data &&
        [[ -z $(setting data-dir "$@") && $PWD != "$bitnami_home" && ! -e $bitnami_home/conf/etcd.yaml ]]
}

has_bitnami_volume() {
    holds_data $bitnami_data || grep -qE '^[^ ]+ /bitnami(/etcd(/data)?)? ' /proc/self/mounts
}

# The image has none of these directories, so they exist only as volumes. The working directory can
# be a volume too.
has_etcd_volume() {
    [ -d /var/lib/etcd ] || compgen -G '*.etcd' >/dev/null || [[ -w . && $(stat -c %m .) != / ]]
}

is_for_bitnami() {
    has_bitnami_volume || [ -e $bitnami_home/conf/etcd.yaml ] || [[ $0 == /opt/bitnami/* ]] ||
        [ -n "${!ALLOW_NONE_AUTHENTICATION*}${!ETCD_ROOT_PASSWORD*}${!ETCD_CFG_*}${!ETCD_START_FROM_SNAPSHOT*}" ]
}

# Old releases of Bitnami's image honored ETCD_DATA_DIR, and current ones ignore it.
choose_bitnami_directory() { # the directory that etcd would use
    local given=${ETCD_DATA_DIR:-$bitnami_data}
    if [[ $1 != /* ]] && holds_data "$1" && ! holds_data $bitnami_data; then
        return
    elif ! has_bitnami_volume; then
        has_etcd_volume || export ETCD_DATA_DIR=$given
    elif [ "$(realpath -m "$given")" = $bitnami_data ]; then
        if [[ $1 != /* && ! $1 -ef $bitnami_data ]] && holds_data "$1"; then
            warn "both $PWD/$1 and $bitnami_data hold data: move the outdated directory away"
        fi
        export ETCD_DATA_DIR=$bitnami_data
    elif ! holds_data "$given"; then
        warn "ETCD_DATA_DIR=$given is ignored, as in Bitnami's image: the data is in $bitnami_data"
        export ETCD_DATA_DIR=$bitnami_data
    elif holds_data $bitnami_data; then
        refuse "both ETCD_DATA_DIR=$given and $bitnami_data hold data: move the outdated directory away"
    fi
}

# ---- Bitnami's variables -------------------------------------------------------------------------

# NAME_FILE names a file that holds the value of NAME.
read_secret_files() {
    local name file
    for name in ALLOW_NONE_AUTHENTICATION ETCD_{ROOT_PASSWORD,NAME,LOG_LEVEL,EXTRA_AUTH_FLAGS} \
        ETCD_{START_FROM_SNAPSHOT,INIT_SNAPSHOTS_DIR,INIT_SNAPSHOT_FILENAME,DISASTER_RECOVERY} \
        ETCD_{LISTEN_CLIENT,ADVERTISE_CLIENT,LISTEN_PEER,INITIAL_ADVERTISE_PEER}_URLS \
        ETCD_INITIAL_CLUSTER{,_STATE,_TOKEN} ETCD_{,PEER_}AUTO_TLS ETCD_{CERT,KEY,TRUSTED_CA}_FILE \
        ETCD_CLIENT_CERT_AUTH; do
        file=${name}_FILE
        [ -n "${!file:-}" ] || continue
        [[ -f ${!file} && -r ${!file} && -n $(<"${!file}") ]] || refuse "$file names an empty or unreadable file"
        export "$name=$(<"${!file}")"
        unset "$file"
    done
}

check_protections() { # the default of ALLOW_NONE_AUTHENTICATION; warn or refuse
    [ -n "${ETCD_ROOT_PASSWORD:-}" ] || is_yes "${ALLOW_NONE_AUTHENTICATION:-$1}" ||
        "$2" "set ETCD_ROOT_PASSWORD for a new store, or ALLOW_NONE_AUTHENTICATION=yes to serve anonymous clients"
    ! is_yes "${ETCD_DISASTER_RECOVERY:-}" ||
        refuse "ETCD_DISASTER_RECOVERY is not supported: unset it, and use BACKUP_URL (docs/reference/backup.md)"
}

# ETCD_CFG_NAME becomes the flag --name, so the server refuses a protection that it does not know.
read_cfg_variables() {
    local variable name
    for variable in "${!ETCD_CFG_@}"; do
        name=${variable#ETCD_CFG_}
        [[ $name =~ ^CLIENT_(CERT_AUTH|CRL_FILE|CERT_ALLOWED_HOSTNAME)$ ]] || name=${name#CLIENT_}
        name=${name//_/-}
        [ -z "${!variable}" ] || flags+=("--${name,,}=${!variable}")
        unset "$variable"
    done
}

read_configuration_file() {
    local file=$bitnami_home/conf/etcd.yaml directory
    if [ -e $file ]; then
        [ ${#flags[@]} -eq 0 ] || refuse "ETCD_CFG_* variables cannot be combined with $file: move them into the file"
        flags=("--config-file=$file")
        directory=$(data_directory "${flags[@]}")
        if [[ $directory == /* ]] || holds_data "$bitnami_home/$directory" || ! holds_data "$directory"; then
            cd $bitnami_home
        fi
    elif [ -e $bitnami_home/conf/etcd.conf.yml ] && [ -z "${ETCD_CONFIG_FILE:-}" ]; then
        warn "$bitnami_home/conf/etcd.conf.yml is ignored, as in Bitnami's image, which reads $file"
    fi
}

# The restore is moved into place when it is complete, so an interrupted one is repeated.
restore_initial_snapshot() {
    local snapshot=${ETCD_INIT_SNAPSHOTS_DIR:-/init-snapshot}/${ETCD_INIT_SNAPSHOT_FILENAME:-}
    local name=${ETCD_NAME:-default} url=${ETCD_INITIAL_ADVERTISE_PEER_URLS:-http://localhost:2380}
    if holds_data "$(data_directory "$@")"; then return; fi
    [[ -n ${ETCD_DATA_DIR:-} && -z ${ETCD_CONFIG_FILE:-} && ! $* =~ -(data-dir|config-file) ]] ||
        refuse "ETCD_START_FROM_SNAPSHOT needs the data directory in ETCD_DATA_DIR, not in a flag or a file"
    if is_check "$@"; then return; fi
    [ -f "$snapshot" ] ||
        refuse "ETCD_START_FROM_SNAPSHOT is set, but $snapshot is not a file: check ETCD_INIT_SNAPSHOT_FILENAME"
    local staged=$ETCD_DATA_DIR/initial-snapshot
    rm -rf "$staged"
    "${as_user[@]}" etcdutl snapshot restore "$snapshot" --data-dir "$staged" --name "$name" \
        --initial-advertise-peer-urls "$url" --initial-cluster "${ETCD_INITIAL_CLUSTER:-$name=$url}" \
        --initial-cluster-token "${ETCD_INITIAL_CLUSTER_TOKEN:-etcd-cluster}"
    [ -z "${ETCD_ROOT_PASSWORD:-}" ] || "${as_user[@]}" touch "$ETCD_DATA_DIR/$password_marker"
    mv "$staged/member" "$ETCD_DATA_DIR"
    rmdir "$staged"
}

# Bitnami's image does not run etcd as root. Sets `as_user`, the command that switches to the owner
# of the volume. A volume that only root can write was used by root.
choose_user() {
    local path=${ETCD_DATA_DIR:-} owner
    [[ $EUID -eq 0 && $path == /bitnami/* && ! $* =~ -data-dir ]] || return 0
    path=$path/member
    while [ ! -e "$path" ]; do path=$(dirname "$path"); done
    owner=$(stat -c %u "$path")
    as_user=(setpriv "--reuid=$((owner == 0 ? bitnami_user : owner))" --keep-groups --no-new-privs)
    "${as_user[@]}" test -w "$path" 2>/dev/null || as_user=()
}

# ---- Commands ------------------------------------------------------------------------------------

prepare_as_bitnami() {
    local complain=refuse
    choose_bitnami_directory "$(data_directory "$@")"
    export ETCD_LISTEN_CLIENT_URLS=${ETCD_LISTEN_CLIENT_URLS:-http://0.0.0.0:2379}
    export ETCD_ADVERTISE_CLIENT_URLS=${ETCD_ADVERTISE_CLIENT_URLS:-http://127.0.0.1:2379}
    read_cfg_variables
    # Only Bitnami's default command can have enforced ALLOW_NONE_AUTHENTICATION on existing data.
    if [ "${0##*/}" = etcd ] || ! has_bitnami_volume; then
        ! holds_data "$(data_directory "$@")" || complain=warn
    fi
    if [ "${0##*/}" = etcd ]; then
        check_protections yes $complain
    else
        check_protections no $complain
        read_configuration_file
    fi
    if has_bitnami_volume || [ -z "$*${ETCD_CONFIG_FILE:-}" ]; then choose_user "${flags[@]}" "$@"; fi
    ! is_yes "${ETCD_START_FROM_SNAPSHOT:-}" || restore_initial_snapshot "${flags[@]}" "$@"
    # A restored store counts as new, although the server finds data in it.
    if [[ -n ${ETCD_ROOT_PASSWORD:-} && -e $(data_directory "$@")/$password_marker ]]; then
        export INITIAL_ROOT_PASSWORD=$ETCD_ROOT_PASSWORD
    fi
    unset ETCD_{START_FROM_SNAPSHOT,INIT_SNAPSHOTS_DIR,INIT_SNAPSHOT_FILENAME,EXTRA_AUTH_FLAGS}
}

serve() {
    local as_user=() marker
    choose_working_directory "$(data_directory "$@")"
    # Phalanx has no gRPC proxy, and its TCP gateway does not read SRV records.
    if [[ ${1:-} == grpc-proxy || $* =~ ^gateway.*--(discovery-srv|insecure-discovery|trusted-ca-file) ]]; then
        exec /usr/local/libexec/etcd-grpc-proxy "$@"
    fi
    if [[ ${1:-} =~ ^(gateway|--?(version|help|h))$ ]]; then
        exec /usr/local/bin/phalanx-etcd "$@"
    elif was_run_by_etcd_image "$@"; then
        marker=$(data_directory "$@")/$etcd_image_marker
        is_check "$@" || [ -e "$marker" ] || touch "$marker"
    elif is_for_bitnami; then
        prepare_as_bitnami "$@"
    else
        check_protections yes refuse
    fi
    exec "${as_user[@]}" /usr/local/bin/phalanx-etcd "${flags[@]}" "$@"
}

check_health() {
    local urls=${ETCD_ADVERTISE_CLIENT_URLS:-http://127.0.0.1:2379}
    IFS=', ;' read -r -a flags <<<"${ETCD_EXTRA_AUTH_FLAGS:-}"
    [ -z "${ETCD_ROOT_PASSWORD:-}" ] || export ETCDCTL_USER=root:$ETCD_ROOT_PASSWORD
    [ -z "${ETCD_CERT_FILE:-}" ] || export ETCDCTL_CERT=$ETCD_CERT_FILE ETCDCTL_KEY=${ETCD_KEY_FILE:-}
    if [ -n "${ETCD_TRUSTED_CA_FILE:-}" ]; then
        export ETCDCTL_CACERT=$ETCD_TRUSTED_CA_FILE
    elif [[ $urls == https:* ]]; then
        flags+=(--insecure-skip-tls-verify)
    fi
    ETCDCTL_ENDPOINTS=${urls%%,*} exec etcdctl "${flags[@]}" endpoint health
}

read_secret_files
case ${0##*/} in
    entrypoint.sh) exec "$@" ;;
    setup.sh) check_protections no refuse ;;
    healthcheck.sh) check_health ;;
    *) serve "$@" ;;
esac
