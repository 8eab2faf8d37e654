# shellcheck shell=bash
# What `helm test` runs. The argument is the number of replicas.
set -e
export PHALANX_ADDR=$SERVICE:2379
members=$(phalanx members -timeout 30s)
echo "$members"
surplus=$(members_from "$1")
if [ "$(grep -cE '^\S+ +\S+ +(voter|leader) ' <<<"$members")" != "$1" ] || [ -n "$surplus" ]; then
    echo "chart: the cluster should have $1 voters, and no members without a pod"
    exit 1
fi
for ((ordinal = 0; ordinal < $1; ordinal++)); do
    phalanx health -addr "$(address_of $ordinal)" -timeout 20s
done
phalanx health -timeout 20s
