// A sarama producer at its default settings; see tests/fault/overload/flood.py.
package main

import (
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true // only reports them
	producer, err := sarama.NewAsyncProducer(strings.Split(os.Args[1], ","), config)
	if err != nil {
		log.Fatal(err)
	}
	var acknowledged, failed atomic.Int64
	var pending sync.WaitGroup
	go func() {
		for {
			select {
			case <-producer.Successes():
				acknowledged.Add(1)
			case err := <-producer.Errors():
				if failed.Add(1) == 1 {
					log.Print(err)
				}
			}
			pending.Done()
		}
	}()
	for {
		var size, rate, seconds int
		if _, err := fmt.Scan(&size, &rate, &seconds); err != nil {
			return
		}
		began := time.Now()
		for sent := 0; time.Since(began).Seconds() < float64(seconds); sent++ {
			time.Sleep(time.Until(began.Add(time.Duration(sent) * time.Second / time.Duration(rate))))
			value := make([]byte, size)
			rand.Read(value)
			pending.Add(1)
			producer.Input() <- &sarama.ProducerMessage{Topic: os.Args[2], Value: sarama.ByteEncoder(value)}
		}
		pending.Wait()
		fmt.Println(acknowledged.Load(), failed.Load())
	}
}
