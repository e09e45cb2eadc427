// Copies a topic in transactions with franz-go, until it is killed.
//
//	transform BOOTSTRAP GROUP ID FROM TO
package main

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func run(session *kgo.GroupTransactSession) error {
	ctx := context.Background()
	for {
		fetches := session.PollFetches(ctx)
		if err := session.Begin(); err != nil {
			return err
		}
		var copies []*kgo.Record
		fetches.EachRecord(func(r *kgo.Record) { copies = append(copies, kgo.SliceRecord(r.Value)) })
		written := session.ProduceSync(ctx, copies...).FirstErr() == nil
		if _, err := session.End(ctx, kgo.TransactionEndTry(written)); err != nil {
			return err
		}
	}
}

func main() {
	for {
		session, err := kgo.NewGroupTransactSession(
			kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
			kgo.ConsumerGroup(os.Args[2]),
			kgo.TransactionalID(os.Args[3]),
			kgo.ConsumeTopics(os.Args[4]),
			kgo.DefaultProduceTopic(os.Args[5]),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		)
		if err != nil {
			log.Fatal(err)
		}
		log.Print(run(session))
		session.Close()
	}
}
