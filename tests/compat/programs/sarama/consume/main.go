// A sarama consumer at its default settings; see tests/compat/consumers.py.
//
//	consume BOOTSTRAP GROUP TOPIC...
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/IBM/sarama"
)

type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		fmt.Printf("%s,%d,%x,%x\n", m.Topic, m.Offset, m.Key, m.Value)
		session.MarkMessage(m, "")
	}
	return nil
}

func main() {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	group, err := sarama.NewConsumerGroup(strings.Split(os.Args[1], ","), os.Args[2], config)
	for err == nil {
		err = group.Consume(context.Background(), os.Args[3:], printer{})
	}
	log.Fatal(err)
}
