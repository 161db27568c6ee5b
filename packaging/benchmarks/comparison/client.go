// usage: client CERTIFICATES PREFIX KEYS_FILE URL...
//
// Writes 100 keys per second until SIGTERM, whether or not earlier writes have been answered. It uses etcd's own client with
// its defaults, which spreads the writes over the members that are connected, and repeats none that a member has received.
//
// Prints "ready" once every member has answered, and measures from then on. At the end, saves the acknowledged keys in
// KEYS_FILE, and prints the number of writes, the number of failed writes, and the longest stall in milliseconds.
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
)

const (
	writeInterval = 10 * time.Millisecond
	// The default of etcdctl's --command-timeout.
	requestTimeout = 5 * time.Second
)

// results sums up the writes. A stall is the time for which a successful write has waited, or in which no write has succeeded.
type results struct {
	sync.Mutex
	keys         strings.Builder
	errors       map[string]int
	lastSuccess  time.Time
	longestStall time.Duration
}

func (r *results) record(key string, start time.Time, err error) {
	r.Lock()
	defer r.Unlock()
	if err != nil {
		r.errors[err.Error()]++
		return
	}
	r.keys.WriteString(key + "\n")
	r.recordStall(time.Since(start))
	r.recordStall(time.Since(r.lastSuccess))
	r.lastSuccess = time.Now()
}

func (r *results) recordStall(stall time.Duration) {
	if stall > r.longestStall {
		r.longestStall = stall
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect returns once the client is connected to every member.
func connect(certificates string, urls []string) *clientv3.Client {
	files := transport.TLSInfo{
		TrustedCAFile: certificates + "/ca.pem",
		CertFile:      certificates + "/client.pem",
		KeyFile:       certificates + "/client-key.pem",
	}
	tls, err := files.ClientConfig()
	check(err)
	client, err := clientv3.New(clientv3.Config{Endpoints: urls, TLS: tls, Logger: zap.NewNop()})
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

func main() {
	certificates, prefix, keysFile, urls := os.Args[1], os.Args[2], os.Args[3], os.Args[4:]
	client := connect(certificates, urls)
	terminated, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	fmt.Println("ready")

	r := results{errors: map[string]int{}, lastSuccess: time.Now()}
	var pending sync.WaitGroup
	writes := 0
	for ticks := time.Tick(writeInterval); terminated.Err() == nil; writes++ {
		<-ticks
		pending.Add(1)
		go func(key string, start time.Time) {
			defer pending.Done()
			ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
			defer cancel()
			_, err := client.Put(ctx, key, "value")
			r.record(key, start, err)
		}(fmt.Sprint(prefix, writes), time.Now())
	}
	end := time.Now()
	pending.Wait()
	r.recordStall(end.Sub(r.lastSuccess))

	check(os.WriteFile(keysFile, []byte(r.keys.String()), 0o644))
	failed := 0
	for message, count := range r.errors {
		fmt.Fprintf(os.Stderr, "  %d failed: %s\n", count, message)
		failed += count
	}
	fmt.Println(writes, failed, r.longestStall.Milliseconds())
}
