// The newest value of each key of partition 0 of topics, read by sarama with
// its own decoders.
//
//	read BOOTSTRAP TOPIC... prints "TOPIC RECORDS KEYS SHA-256"
package main

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/IBM/sarama"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func read(client sarama.Client, topic string) {
	end, err := client.GetOffset(topic, 0, sarama.OffsetNewest)
	must(err)
	consumer, err := sarama.NewConsumerFromClient(client)
	must(err)
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	must(err)
	table, records := map[string]string{}, 0
	for next := int64(0); next < end; {
		select {
		case m := <-partition.Messages():
			table[string(m.Key)] = string(m.Value)
			records++
			next = m.Offset + 1
		case err := <-partition.Errors():
			panic(err)
		}
	}
	digest := sha256.New()
	for _, key := range slices.Sorted(maps.Keys(table)) {
		fmt.Fprintf(digest, "%s\t%s\n", key, table[key])
	}
	fmt.Printf("%s %d %d %x\n", topic, records, len(table), digest.Sum(nil))
	must(partition.Close())
}

func main() {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Consumer.Return.Errors = true
	client, err := sarama.NewClient(strings.Split(os.Args[1], ","), config)
	must(err)
	for _, topic := range os.Args[2:] {
		read(client, topic)
	}
}
