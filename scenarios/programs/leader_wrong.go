// Wrong: a leader that is paused for longer than its lease overwrites what the next leader wrote.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func read(ctx context.Context, etcd *clientv3.Client) (string, error) {
	reply, err := etcd.Get(ctx, "ledger")
	if err != nil || len(reply.Kvs) == 0 {
		return "", err
	}
	return string(reply.Kvs[0].Value), nil
}

func record(ctx context.Context, etcd *clientv3.Client, election *concurrency.Election, entry string) bool {
	ledger, err := read(ctx, etcd)
	if err != nil {
		return false
	}
	_, err = etcd.Put(ctx, "ledger", ledger+" "+entry)
	return err == nil
}

func lead(ctx context.Context, etcd *clientv3.Client, me string) {
	session, err := concurrency.NewSession(etcd, concurrency.WithTTL(2), concurrency.WithContext(ctx))
	if err != nil {
		return
	}
	defer session.Close()
	election := concurrency.NewElection(session, "election")
	if election.Campaign(ctx, me) != nil {
		return
	}
	for n := 0; n < 5; n++ {
		entry := fmt.Sprintf("%s-%s-%d", me, os.Getenv("QUORATE_RESTARTS"), n)
		if !record(ctx, etcd, election, entry) {
			return
		}
		os.WriteFile(filepath.Join(os.Getenv("QUORATE_DIR"), entry), nil, 0o600)
	}
}

func check(ctx context.Context, etcd *clientv3.Client) {
	ledger, err := read(ctx, etcd)
	if err != nil {
		log.Fatal(err)
	}
	recorded, _ := os.ReadDir(os.Getenv("QUORATE_DIR"))
	for _, entry := range recorded {
		if !strings.Contains(ledger, entry.Name()) {
			fmt.Println("the ledger has lost", entry.Name())
			os.Exit(1)
		}
	}
}

func main() {
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{os.Getenv("QUORATE_ETCD")}})
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if len(os.Args) > 1 {
		check(ctx, etcd)
	} else {
		lead(ctx, etcd, os.Getenv("QUORATE_CLIENT"))
	}
}
