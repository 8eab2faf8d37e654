// Command robustness runs one of etcd's traffic generators against a cluster, and then etcd's
// validators on what the clients saw. robustness_test.py owns the cluster and its faults.
//
//	robustness TRAFFIC ENDPOINT...
//
// It prints "running" once the traffic has begun. The first line on stdin ends the traffic, and is
// answered with "finished". The second names the logs, separated by tabs: "etcd DATA_DIR...", or
// "phalanx FILE" with the output of print_log.c. The last line of output is the verdict.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
)

const patience = 2 * time.Minute

// The validators print their findings to os.Stdout, which main points at stderr.
var replies = os.Stdout

type profile struct {
	traffic traffic.Traffic
	rates   *traffic.KeyValue
}

// Those of etcd's exploratory scenarios.
var profiles = map[string]profile{
	"puts":           {traffic.EtcdPut, &traffic.KeyValueHigh},
	"leases":         {traffic.EtcdPutDeleteLease, &traffic.KeyValueMedium},
	"kubernetes":     {traffic.Kubernetes, &traffic.KeyValueHigh},
	"low_kubernetes": {traffic.Kubernetes, &traffic.KeyValueMedium},
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// runTraffic returns after finish is closed, with a last write that succeeded, as the validators
// require.
func runTraffic(lg *zap.Logger, p profile, endpoints []string, clients *client.ClientSet, finish <-chan struct{}) {
	ctx := context.Background()
	var loops sync.WaitGroup
	limiter := rate.NewLimiter(rate.Limit(p.rates.MaximalQPS), p.rates.BurstableQPS)
	keys, storage := traffic.NewKeyStore(10, "key"), traffic.NewKubernetesStorage()
	check(traffic.CheckEmptyDatabaseAtStart(ctx, lg, endpoints, clients))
	check(traffic.SimulateKeyValueTraffic(ctx, &loops, p.rates, endpoints, clients, p.traffic,
		traffic.RunTrafficLoopParam{
			QPSLimiter: limiter, KeyStore: keys, Storage: storage, Finish: finish,
			IDs: clients.IdentityProvider(), LeaseIDStorage: identity.NewLeaseIDStorage(),
			NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(p.rates.MaxNonUniqueRequestConcurrency),
		}))
	check(traffic.SimulateWatchTraffic(ctx, &loops, &traffic.WatchDefault, endpoints, clients, p.traffic,
		traffic.RunWatchLoopParam{
			QPSLimiter: limiter, KeyStore: keys, Storage: storage, Finish: finish,
			Config: traffic.WatchDefault, Logger: lg,
		}))
	check(traffic.SimulateCompactionTraffic(ctx, &loops, &traffic.CompactionDefault, endpoints, clients, p.traffic,
		traffic.RunCompactLoopParam{Period: traffic.CompactionDefault.Period, Finish: finish}))
	fmt.Fprintln(replies, "running")
	loops.Wait()

	time.Sleep(time.Second) // requests that timed out may still take effect
	last, err := clients.NewClient(endpoints)
	check(err)
	defer last.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err = last.Put(ctx, "tombstone", "true")
	check(err)
}

// record runs the traffic, while one more client of each member watches every revision.
func record(lg *zap.Logger, p profile, endpoints []string, finish <-chan struct{}) ([]report.ClientReport, error) {
	ids, began := identity.NewIDProvider(), time.Now()
	clients, watchers := client.NewSet(ids, began), client.NewSet(ids, began)
	lastRevision, watched := make(chan int64, 1), make(chan error, 1)
	go func() {
		watched <- client.CollectClusterWatchEvents(context.Background(), client.CollectClusterWatchEventsParam{
			Lg: lg, Endpoints: endpoints, MaxRevisionChan: lastRevision, ClientSet: watchers})
	}()
	runTraffic(lg, p, endpoints, clients, finish)
	reports := clients.Reports()
	lastRevision <- report.OperationsMaxRevision(reports)
	select {
	case err := <-watched:
		return slices.Concat(reports, watchers.Reports()), err
	case <-time.After(patience):
		return reports, errors.New("a member's watcher did not get the last revision")
	}
}

// member is as much of a process as etcd's comparison of hashes needs.
type member struct {
	e2e.EtcdProcess
	endpoint string
}

func (m member) EndpointsGRPC() []string { return []string{m.endpoint} }

func compareHashes(endpoints []string) error {
	var cluster e2e.EtcdProcessCluster
	for _, endpoint := range endpoints {
		cluster.Procs = append(cluster.Procs, member{endpoint: endpoint})
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return client.CheckEndOfTestHashKV(ctx, &cluster)
}

func readLog(lg *zap.Logger, system string, paths []string) (requests []model.EtcdRequest) {
	if system == "etcd" {
		requests, err := report.PersistedRequests(lg, paths)
		check(err)
		return requests
	}
	file, err := os.Open(paths[0])
	check(err)
	defer file.Close()
	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()
	for decoder.More() {
		var request model.EtcdRequest
		check(decoder.Decode(&request))
		if request.Txn != nil {
			hashValues(request.Txn.OperationsOnSuccess)
			hashValues(request.Txn.OperationsOnFailure)
		}
		requests = append(requests, request)
	}
	return requests
}

func hashValues(operations []model.EtcdOperation) {
	for i := range operations {
		operations[i].Put.Value = model.ToValueOrHash(operations[i].Put.Value.Value)
	}
}

func verdict(lg *zap.Logger, p profile, reports []report.ClientReport, logged []model.EtcdRequest) error {
	config := validate.Config{ExpectRevisionUnique: p.traffic.ExpectUniqueRevision()}
	result := validate.ValidateAndReturnVisualize(lg, config, reports, logged, patience)
	if err := result.Error(); err != nil {
		return err
	}
	if result.Watch.Status != validate.Success || result.Serializable.Status != validate.Success {
		return errors.New("a validator did not run")
	}
	return nil
}

func main() {
	if len(os.Args) < 3 || profiles[os.Args[1]].traffic == nil {
		log.Fatal("usage: robustness puts|leases|kubernetes|low_kubernetes ENDPOINT...")
	}
	os.Stdout = os.Stderr
	p, endpoints := profiles[os.Args[1]], os.Args[2:]
	lg, err := zap.NewDevelopment(zap.IncreaseLevel(zap.ErrorLevel), zap.AddStacktrace(zap.FatalLevel))
	check(err)
	input, finish := bufio.NewScanner(os.Stdin), make(chan struct{})
	go func() {
		input.Scan()
		close(finish)
	}()
	reports, watchErr := record(lg, p, endpoints, finish)
	hashErr := compareHashes(endpoints)
	fmt.Fprintln(replies, "finished")

	if !input.Scan() {
		log.Fatal("no log was named")
	}
	words := strings.Split(input.Text(), "\t")
	logged := readLog(lg, words[0], words[1:])
	if err := errors.Join(verdict(lg, p, reports, logged), watchErr, hashErr); err != nil {
		fmt.Fprintf(replies, "invalid: %q\n", err)
		return
	}
	requests, events := 0, 0
	for _, r := range reports {
		requests += len(r.KeyValue)
		events += r.WatchEventCount()
	}
	fmt.Fprintf(replies, "valid: %d requests, %d logged writes, %d watch events\n", requests, len(logged), events)
}
