// A franz-go consumer at its default settings; see tests/compat/consumers.py.
//
//	consume BOOTSTRAP GROUP TOPIC...
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ConsumerGroup(os.Args[2]),
		kgo.ConsumeTopics(os.Args[3:]...),
	)
	for err == nil {
		fetches := client.PollFetches(context.Background())
		fetches.EachRecord(func(r *kgo.Record) {
			fmt.Printf("%s,%d,%x,%x\n", r.Topic, r.Offset, r.Key, r.Value)
		})
		err = fetches.Err()
	}
	log.Fatal(err)
}
