#!/bin/sh
# The image's `etcd`. etcd's own image starts in /var/lib/etcd, so a volume that is mounted there
# holds a relative data directory, such as the default NAME.etcd.
if [ "$PWD" = / ] && [ -d /var/lib/etcd ]; then
    cd /var/lib/etcd || exit
fi
exec /usr/local/bin/phalanx-etcd "$@"
