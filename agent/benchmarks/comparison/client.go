// usage: client CERTIFICATES PREFIX KEYS_FILE URL...
//
// Behaves like a busy Kubernetes API server until SIGTERM: it writes, reads, watches and holds leases, whether or not earlier
// requests have been answered. It uses etcd's own client with its defaults, which spreads the requests over the members that are
// connected, and repeats no write that a member has received. Like each of Kubernetes' resources, each watch has a client of its
// own, and at first each member serves an equal share of them.
//
// Prints "ready" once every member has answered, and measures from then on. At the end, saves the acknowledged keys in KEYS_FILE,
// and prints the numbers of requests, failed requests, slow requests, lost leases, missed events and ended watches, and the seconds for
// which a member was away.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const (
	writeInterval = time.Second / 500
	readInterval  = time.Second / 200
	watchCount    = 30
	leaseCount    = 10
	leaseSeconds  = 10
	// The default of etcdctl's --command-timeout.
	requestTimeout = 5 * time.Second
	slowRequest    = time.Second
	probeInterval  = 20 * time.Millisecond
	// How long the events of the last writes may take.
	eventTimeout = 30 * time.Second
)

type results struct {
	sync.Mutex
	requests, slow, lostLeases int
	errors, watchErrors        map[string]int
	acknowledged               []string
	watched                    map[string]bool
	// The longest time in which each member has answered no read.
	away map[string]time.Duration
}

func (r *results) update(change func()) {
	r.Lock()
	defer r.Unlock()
	change()
}

// missedEvents counts the acknowledged writes that no watch has reported.
func (r *results) missedEvents() (missed int) {
	r.update(func() {
		for _, key := range r.acknowledged {
			if !r.watched[key] {
				missed++
			}
		}
	})
	return missed
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect returns once the client is connected to every member.
func connect(certificates string, urls []string, options ...grpc.DialOption) *clientv3.Client {
	files := transport.TLSInfo{
		TrustedCAFile: certificates + "/ca.pem",
		CertFile:      certificates + "/client.pem",
		KeyFile:       certificates + "/client-key.pem",
	}
	tls, err := files.ClientConfig()
	check(err)
	client, err := clientv3.New(clientv3.Config{Endpoints: urls, TLS: tls, DialOptions: options, Logger: zap.NewNop()})
	check(err)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for members := map[uint64]bool{}; len(members) < len(urls); time.Sleep(writeInterval) {
		response, err := client.Get(ctx, "/")
		check(err)
		members[response.Header.MemberId] = true
	}
	return client
}

// watch returns once the watch exists. etcd's client reconnects by itself, but gives up at some errors of a member that stops.
// Like Kubernetes, this then watches again from the last revision that it has seen. If that was compacted, the events are missed.
func watch(client *clientv3.Client, prefix string, r *results) {
	responses := client.Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	created := <-responses
	check(created.Err())
	go func() {
		for revision := created.Header.Revision; ; {
			var last clientv3.WatchResponse
			for last = range responses {
				for _, event := range last.Events {
					revision = event.Kv.ModRevision
					r.update(func() { r.watched[string(event.Kv.Key)] = true })
				}
			}
			r.update(func() { r.watchErrors[fmt.Sprint(last.Err())]++ })
			if last.CompactRevision != 0 {
				return
			}
			responses = client.Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithRev(revision+1))
		}
	}()
}

// holdLease counts the lease as lost when the client gives it up, as a leader election would.
func holdLease(client *clientv3.Client, r *results) {
	lease, err := client.Grant(context.Background(), leaseSeconds)
	check(err)
	renewals, err := client.KeepAlive(context.Background(), lease.ID)
	check(err)
	go func() {
		for range renewals {
		}
		r.update(func() { r.lostLeases++ })
	}()
}

// probe reads from one member until the context ends. It connects again at once, where gRPC would wait for a second or more.
func probe(until context.Context, certificates, url string, r *results) {
	retries := backoff.Config{BaseDelay: probeInterval, Multiplier: 1, MaxDelay: probeInterval}
	client := connect(certificates, []string{url}, grpc.WithConnectParams(grpc.ConnectParams{Backoff: retries, MinConnectTimeout: time.Second}))
	go func() {
		for answered := time.Now(); until.Err() == nil; time.Sleep(probeInterval) {
			ctx, cancel := context.WithTimeout(until, slowRequest)
			_, err := client.Get(ctx, "/")
			cancel()
			r.update(func() {
				if gap := time.Since(answered); gap > r.away[url] {
					r.away[url] = gap
				}
			})
			if err == nil {
				answered = time.Now()
			}
		}
	}()
}

// repeat begins a request at every interval until the context ends, and then waits for the last ones.
func repeat(until context.Context, interval time.Duration, r *results, request func(context.Context, int) error) {
	var pending sync.WaitGroup
	for number, due := 0, time.Now(); until.Err() == nil; number, due = number+1, due.Add(interval) {
		time.Sleep(time.Until(due))
		pending.Add(1)
		go func(number int, start time.Time) {
			defer pending.Done()
			ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
			defer cancel()
			err := request(ctx, number)
			r.update(func() {
				r.requests++
				if err != nil {
					r.errors[err.Error()]++
				} else if time.Since(start) > slowRequest {
					r.slow++
				}
			})
		}(number, time.Now())
	}
	pending.Wait()
}

func main() {
	certificates, prefix, keysFile, urls := os.Args[1], os.Args[2], os.Args[3], os.Args[4:]
	client := connect(certificates, urls)
	r := &results{errors: map[string]int{}, watchErrors: map[string]int{}, watched: map[string]bool{}, away: map[string]time.Duration{}}
	directory := func(number int) string { return fmt.Sprint(prefix, number%watchCount, "/") }
	for number := 0; number < watchCount; number++ {
		watcher := connect(certificates, []string{urls[number%len(urls)]})
		watch(watcher, directory(number), r)
		if number < leaseCount {
			holdLease(watcher, r)
		}
		watcher.SetEndpoints(urls...)
	}
	terminated, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	for _, url := range urls {
		probe(terminated, certificates, url, r)
	}
	fmt.Println("ready")

	readsEnded := make(chan struct{})
	go func() {
		defer close(readsEnded)
		repeat(terminated, readInterval, r, func(ctx context.Context, number int) error {
			_, err := client.Get(ctx, fmt.Sprint(directory(number), number))
			return err
		})
	}()
	repeat(terminated, writeInterval, r, func(ctx context.Context, number int) error {
		key := fmt.Sprint(directory(number), number)
		_, err := client.Put(ctx, key, "value")
		if err == nil {
			r.update(func() { r.acknowledged = append(r.acknowledged, key) })
		}
		return err
	})
	<-readsEnded
	for deadline := time.Now().Add(eventTimeout); r.missedEvents() > 0 && time.Now().Before(deadline); {
		time.Sleep(100 * time.Millisecond)
	}

	missed, failed, ended, away := r.missedEvents(), 0, 0, 0.0
	r.Lock()
	check(os.WriteFile(keysFile, []byte(strings.Join(r.acknowledged, "\n")+"\n"), 0o644))
	for message, count := range r.errors {
		fmt.Fprintf(os.Stderr, "  %d failed: %s\n", count, message)
		failed += count
	}
	for message, count := range r.watchErrors {
		fmt.Fprintf(os.Stderr, "  %d watches ended: %s\n", count, message)
		ended += count
	}
	for _, gap := range r.away {
		away += gap.Seconds() / float64(len(urls))
	}
	fmt.Printf("%d %d %d %d %d %d %.2f\n", r.requests, failed, r.slow, r.lostLeases, missed, ended, away)
}
