// Starts the image given by the Kafka module of Testcontainers for Go, writes a
// record and reads it: prints the seconds until it had started, and the record.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/IBM/sarama"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func echo(brokers []string, text string) string {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	producer, err := sarama.NewSyncProducer(brokers, config)
	must(err)
	partition, offset, err := producer.SendMessage(&sarama.ProducerMessage{
		Topic: "greetings", Value: sarama.StringEncoder(text)})
	must(err)
	consumer, err := sarama.NewConsumer(brokers, config)
	must(err)
	records, err := consumer.ConsumePartition("greetings", partition, offset)
	must(err)
	return string((<-records.Messages()).Value)
}

func main() {
	ctx, begun := context.Background(), time.Now()
	broker, err := kafka.Run(ctx, os.Args[1], kafka.WithClusterID("test-cluster"))
	defer func() { must(testcontainers.TerminateContainer(broker)) }()
	must(err)
	seconds := time.Since(begun).Seconds()
	brokers, err := broker.Brokers(ctx)
	must(err)
	fmt.Printf("%.1f %s\n", seconds, echo(brokers, os.Args[2]))
}
