// Copies a topic in transactions with sarama, until it is killed.
//
//	transform BOOTSTRAP GROUP ID FROM TO
package main

import (
	"context"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

type worker struct {
	brokers       []string
	group, id, to string
	mutex         sync.Mutex // each partition has a goroutine
	producer      sarama.SyncProducer
}

func config() *sarama.Config {
	c := sarama.NewConfig()
	c.Version = sarama.V3_6_0_0
	c.Consumer.IsolationLevel = sarama.ReadCommitted
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	c.Consumer.Offsets.AutoCommit.Enable = false
	return c
}

func (w *worker) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (w *worker) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// An error ends the session, and the next one resumes at the committed offsets.
func (w *worker) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		if err := w.copy(record); err != nil {
			log.Print(err)
			return err
		}
	}
	return nil
}

func (w *worker) copy(record *sarama.ConsumerMessage) (err error) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.producer == nil {
		c := config()
		c.Net.MaxOpenRequests = 1
		c.Producer.Idempotent = true
		c.Producer.RequiredAcks = sarama.WaitForAll
		c.Producer.Return.Successes = true
		c.Producer.Transaction.ID = w.id
		if w.producer, err = sarama.NewSyncProducer(w.brokers, c); err != nil {
			return err
		}
	}
	if err = w.transact(record); err != nil {
		w.producer.Close()
		w.producer = nil
	}
	return err
}

func (w *worker) transact(record *sarama.ConsumerMessage) error {
	if err := w.producer.BeginTxn(); err != nil {
		return err
	}
	copied := &sarama.ProducerMessage{Topic: w.to, Value: sarama.ByteEncoder(record.Value)}
	if _, _, err := w.producer.SendMessage(copied); err != nil {
		return err
	}
	if err := w.producer.AddMessageToTxn(record, w.group, nil); err != nil {
		return err
	}
	return w.producer.CommitTxn()
}

func main() {
	w := &worker{brokers: strings.Split(os.Args[1], ","), group: os.Args[2], id: os.Args[3], to: os.Args[5]}
	group, err := sarama.NewConsumerGroup(w.brokers, w.group, config())
	if err != nil {
		log.Fatal(err)
	}
	for {
		if err := group.Consume(context.Background(), os.Args[4:5], w); err != nil {
			log.Print(err)
			time.Sleep(200 * time.Millisecond)
		}
	}
}
