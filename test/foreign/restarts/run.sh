#!/usr/bin/env bash
# Builds the workloads of restarts_test.py and runs it; arguments select its tests. Needs npm, a JDK and Maven.
set -euo pipefail
cd "$(dirname "$0")"

tools=$PWD/../../../build/restarts
etcd=$(../tools.sh etcd)
go=$(../tools.sh go)
"$go/go" -C go build -o "$tools/workload" .
NODE_PATH=$(../tools.sh npm)
export NODE_PATH
../../../scripts/setup.sh java
mvn --quiet --file ../tls/pom.xml dependency:copy-dependencies "-DoutputDirectory=$tools/jars"
javac -cp "$tools/jars/*" -d "$tools" Workload.java
[ $# -gt 0 ] || set -- {plaintext,tls}{,_and_a_slow_disk}
for name; do # each has the time limit of a script
    PATH="$etcd:$PATH:/usr/sbin" PYTHONPATH=../../integration python3 restarts_test.py "$name"
done
