# Names for the common commands; CMakeLists.txt and CMakePresets.json do the work.

.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' Makefile)

# `make install` and `make package`; DESTDIR= is put before every path that is installed to.
prefix ?= /usr/local

# `make sim` and `make plants`.
SEEDS ?= 1..10000
PLANT_SEEDS ?= 2000

help: ## list these targets
	@sed -n 's/^\([a-z0-9-]*\):.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 29

setup: ## install the Debian packages that building needs
	scripts/setup.sh build

build: setup ## fetch the third-party sources, and build build/bin/phalanx-server and build/bin/phalanx
	third_party/fetch.sh
	cmake --preset release
	cmake --build --preset release

programs: ## build the two programs only, which is much quicker
	@[ -x build/bin/phalanx ] || echo "make: the first time this installs what is missing of 115 MB of" \
	  "Debian packages, fetches 9 MB of sources and compiles: two to five minutes"
	@mkdir -p build
	@scripts/setup.sh build
	@third_party/fetch.sh
	@cmake --preset release >build/configure.log 2>&1 || { cat build/configure.log; exit 1; }
	cmake --build --preset release --target phalanx-server phalanx

run: programs ## start one node, put and get a key, keep it running until Ctrl-C
	scripts/run.sh

cluster: programs ## the same with five nodes as one cluster
	scripts/cluster.sh

install: programs ## install programs, manual pages, completions and systemd unit below prefix=
	@cmake --build --preset release --target manual
	cmake --install build --prefix $(prefix)

package: programs ## make a Debian package of the same, in build/
	@scripts/setup.sh package
	@cmake --build --preset release --target manual
	scripts/package.sh

archive: setup ## build the release archive on pinned, current libraries; needs micromamba
	scripts/setup.sh package
	cmake --preset release >/dev/null 2>&1 || cmake --preset release
	cmake --build --preset release --target protoc-gen-upb
	scripts/dist/archive.py $(DIST_OPTIONS)

dist: archive ## the release archive, and a Debian package of it, in build/
	PACKAGE_TREE=build/dist/root PACKAGE_DIR=build scripts/package.sh

dist-test: build dist ## test both in empty and bare Debian roots, then run the integration tests on them; TESTS= selects
	scripts/setup.sh test
	scripts/setup.sh debootstrap
	test/dist/run.sh

lint: build ## run the linters and the type checker on files added after 2.1.0
	scripts/setup.sh lint
	scripts/lint.py

test: build lint ## run the linters, then the tests
	scripts/setup.sh test
	scripts/test.sh

verify: ## run the long checks in short form, with one result line each; resumable; CHECKS= selects
	@scripts/verify.sh $(CHECKS)

sim: build ## simulate 10,000 seeded clusters with crashes, partitions and disk faults
	build/bin/phalanx-sim --seeds $(SEEDS) --jobs 2
	build/bin/bootstrap-sim --seeds $(SEEDS)
	build/bin/bootstrap-sim --story --seeds $(SEEDS)
	build/bin/gossip-sim --seeds $(SEEDS)
	build/bin/gossip-sim --calm 10 --seeds 1..50

plants: build ## check that tests and simulations catch each planted bug
	test/planted/plants.sh build $(PLANT_SEEDS)

model: ## search a model of the read leases for a stale read, with spin
	scripts/setup.sh model
	test/model/check.sh

soak: build ## long runs: API stress, crashes, power loss, corruption, misbehaving clients
	scripts/setup.sh test
	test/stress/run.sh --seconds 3600 --seed $$(date +%s)
	PHALANX_ROUNDS=200 /usr/bin/python3 test/integration/crash_test.py
	PHALANX_ROUNDS=50 /usr/bin/python3 test/integration/powercut_test.py
	PHALANX_ROUNDS=500 /usr/bin/python3 test/integration/pause_test.py
	PHALANX_ROUNDS=200 /usr/bin/python3 test/integration/damage_random_test.py
	PHALANX_ROUNDS=1 PHALANX_RUDE_SECONDS=3600 /usr/bin/python3 \
	  test/integration/rude_client_test.py survives_all_of_them_at_once_and_can_be_emptied
	PHALANX_ROUNDS=1 /usr/bin/python3 test/integration/key_rotation_test.py
	/usr/bin/python3 test/integration/bootstrap_soak.py
	/usr/bin/python3 test/integration/soak.py --runs 20 --seconds 300
	/usr/bin/python3 test/integration/soak.py --holders --runs 10 --seconds 300

large-entries: programs ## delete millions of keys on three nodes in 512 MB cgroups; needs root
	scripts/setup.sh test
	$(UNDER) /usr/bin/python3 test/large/large_entries_test.py
	$(UNDER) /usr/bin/python3 test/large/leases_test.py

noisy: programs ## run noisy neighbors through every way in, in 128 and 512 MB cgroups; needs root
	scripts/setup.sh test
	$(UNDER) /usr/bin/python3 test/large/noisy_neighbor.py

mesh: build ## ten rounds of chaos in five emulated regions; needs root
	scripts/setup.sh test
	scripts/chaos.sh --driver mesh --rounds 10
	PHALANX_ROUNDS=1 /usr/bin/python3 test/integration/mesh_test.py a_leader_that_follows_beats_one_that_stays

accidents: build ## stage six incidents in five emulated regions, with dashboard screenshots; needs root
	scripts/setup.sh test
	scripts/setup.sh browser
	/usr/bin/python3 test/accidents/stage.py

upgrade: build ## test a rolling upgrade from the previous versions under load
	scripts/setup.sh test
	test/upgrade/run.sh

arm64: programs ## cross-compile for arm64, and run the unit tests and a cluster under qemu; TESTS= selects
	scripts/setup.sh test
	scripts/setup.sh arm64
	test/arm64/run.sh

migration: programs ## convert the data of etcd 3.4 to 3.7 and back, and that of version 1.0.0; needs Go
	scripts/setup.sh test
	test/foreign/migration/run.sh etcd
	test/foreign/migration/run.sh 1.0

containers: programs ## run the image: both builders, docker run, Compose, deploy/fly.sh; needs root; STAGES= selects
	scripts/setup.sh test
	cmake --build --preset release --target phalanx-history
	test/containers/run.sh containers $(STAGES)

kubelet: programs ## run the StatefulSet and kubeadm under a real kubelet; needs root; STAGES= selects
	scripts/setup.sh test
	test/containers/run.sh kubelet $(STAGES)

migration-kubernetes: programs ## move a running control plane from etcd, then restore under it; needs Go
	scripts/setup.sh test
	test/foreign/migration/run.sh kubernetes

bench-convert: programs ## convert 2 GiB of etcd's data, compared with a new member's catch-up; needs Go
	scripts/setup.sh test
	test/foreign/migration/run.sh bench

installers: programs ## run the configurations of etcd's installers, on Phalanx and on etcd; needs Go
	scripts/setup.sh test
	test/foreign/installers/run.sh

robustness: programs ## run etcd's robustness traffic and validators under faults, on Phalanx and on etcd; needs root
	scripts/setup.sh test
	test/foreign/robustness/run.sh

kubeadm: programs ## let kubeadm install, grow and shrink a control plane, on Phalanx and on etcd; needs root
	scripts/setup.sh test
	test/foreign/kubeadm/run.sh

kubernetes: programs ## run Kubernetes' API servers on three nodes that crash and restart; needs Go
	scripts/setup.sh test
	test/foreign/kubernetes/run.sh

etcd-e2e: programs ## run etcd's black-box suites on phalanx-etcd; CONTROL=1 runs them on etcd
	scripts/setup.sh test
	test/foreign/etcd/e2e/run.py $(if $(CONTROL),--etcd)

etcd-tests: programs ## run etcd's own integration tests on Phalanx nodes; needs Go
	scripts/setup.sh test
	test/foreign/etcd/run.sh

same-as-etcd: programs ## compare the responses of etcd and Phalanx to random requests; needs an etcd 3.6 in PATH
	scripts/setup.sh test
	test/foreign/etcd/requests_test.py
	test/foreign/etcd/users_test.py

python-clients: programs ## run the test suites of etcd's Python clients on Phalanx nodes
	scripts/setup.sh test
	scripts/setup.sh python-clients
	test/foreign/python/run.sh

proxies: programs ## try haproxy, curl and etcd3gw on a node, and on etcd as the control
	scripts/setup.sh test
	scripts/setup.sh proxies
	test/foreign/proxies/run.sh

tls: programs ## compare TLS with etcd, roll out CLUSTER_KEY, and connect other projects' clients
	scripts/setup.sh test
	test/foreign/tls/run.sh

restarts: programs ## restart nodes under Go, Python, Node.js and Java clients, beside etcd; needs Go, npm and Maven
	scripts/setup.sh test
	scripts/setup.sh proxies
	test/foreign/restarts/run.sh

backup-faults: programs ## cross the backup's faults under 40 seeds
	scripts/setup.sh test
	set -e; for name in safety s3 retention faults; do \
	  BACKUP_FAULT_SEEDS=1-40 PHALANX_ROUNDS=1 /usr/bin/python3 test/integration/backup_$${name}_test.py; done

backup-s3: programs ## back up to SeaweedFS, destroy all nodes and restore
	scripts/setup.sh test
	test/foreign/s3/run.sh

patroni: programs ## run PostgreSQL under Patroni on three nodes, with failovers of both
	scripts/setup.sh test
	scripts/setup.sh patroni
	test/foreign/patroni/run.sh

prometheus: programs ## check the alerts and the Grafana dashboard against a real Prometheus
	scripts/setup.sh test
	/usr/bin/python3 test/foreign/prometheus/prometheus_test.py

board: ## regenerate the Grafana dashboard, deploy/grafana.json
	scripts/board.py >deploy/grafana.json

asan: setup ## build and test with AddressSanitizer and UndefinedBehaviorSanitizer
	cmake --workflow --preset asan

tsan: setup ## build and test with ThreadSanitizer
	cmake --workflow --preset tsan

threads: build ## run the integration and stress tests with four gRPC threads
	scripts/setup.sh test
	GRPC_THREADS=4 scripts/test.sh -L 'integration|stress'

tsan-threads: build ## the same under ThreadSanitizer; TESTS= selects
	scripts/setup.sh test
	test/stress/tsan.sh

fuzz: setup ## build and run each fuzz target for ten seconds
	scripts/setup.sh fuzz
	cmake --workflow --preset fuzz

bench: build ## measure this build, beside etcd where it is installed
	scripts/setup.sh test
	test/bench/run.sh

bench-dist: archive ## the same for the release archive
	BENCH_PROGRAMS=build/dist/root/bin BENCH_BEFORE=$${BENCH_BEFORE:-$(CURDIR)/build/bin} test/bench/run.sh

bench-page: archive ## measure the release archive and update docs/benchmarks.md; needs root and Go
	scripts/setup.sh test
	test/bench/page.sh

format: ## format all C files
	test/format_test.sh --write

clean: ## remove the build output, but keep the third-party sources
	rm -rf build
