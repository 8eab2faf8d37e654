#!/usr/bin/env bash
# Runs `make check` and `make test` on a copy of the sources in Debian testing, which has the compiler and the
# libraries of the next distributions. Needs root. The system and its builds stay in build/debian-testing.
#
#   test/hosts/debian_testing.sh [COMMAND...]   runs COMMAND there instead, such as bash
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
root=$PWD/build/debian-testing

# The new system uses this machine's mirror, apt settings and CA certificates.
create_root() {
    local mirror certificates=usr/local/share/ca-certificates
    # shellcheck disable=SC2016 # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
    rm -rf "$root.new"
    mkdir -p "$root.new"
    debootstrap --variant=minbase --include=make,rsync testing "$root.new" ${mirror:+"$mirror"}
    grep -rh '^Acquire::.*;$' /etc/apt/apt.conf.d >"$root.new/etc/apt/apt.conf.d/99host" || true
    mkdir -p "$root.new"/{checkout,src,"$certificates"}
    [ ! -d "/$certificates" ] || cp -r "/$certificates/." "$root.new/$certificates"
    printf '#!/bin/sh\nexit 101\n' >"$root.new/usr/sbin/policy-rc.d" # packages start no services
    chmod +x "$root.new/usr/sbin/policy-rc.d"
    mv "$root.new" "$root"
}

# The mounts and all processes end with the command.
in_root() { # command...
    # shellcheck disable=SC2016 # the inner shell expands them
    unshare --mount --pid --fork --kill-child bash -ec '
        mount --bind "$0" "$0"
        mount -t proc proc "$0/proc"
        mount --rbind /dev "$0/dev"
        mount --rbind /sys "$0/sys"
        mount --bind -o ro . "$0/checkout"
        chroot "$0" env --chdir=/src "$@"
        exit # this shell stays process 1, and reaps orphans' "$root" \
        -i PATH=/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive PINNED=0 CONTAINER=none "$@"
}

# Ninja would not notice a new compiler or new headers, because dpkg keeps their old timestamps.
upgrade_packages() {
    local before
    before=$(in_root dpkg-query -W)
    in_root apt-get -q -o APT::Update::Error-Mode=any update
    in_root apt-get -q -y dist-upgrade
    [ "$before" = "$(in_root dpkg-query -W)" ] || rm -rf "$root/src/build"
}

if [ "$(id -u)" -ne 0 ]; then
    echo "debian-testing: this check needs root, for debootstrap and mounts; run it in a root shell" >&2
    exit 1
fi
[ -d "$root" ] || create_root
cp /etc/resolv.conf /etc/hosts "$root/etc"
in_root rsync -rlp --checksum --delete --exclude=/.git --exclude-from=/checkout/.gitignore /checkout/ /src
if [ $# -gt 0 ]; then
    in_root "$@"
else
    upgrade_packages
    in_root make check test
fi
