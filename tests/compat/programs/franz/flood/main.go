// A franz-go producer at its default settings; see tests/fault/overload/flood.py.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...))
	if err != nil {
		log.Fatal(err)
	}
	var acknowledged, failed atomic.Int64
	done := func(_ *kgo.Record, err error) {
		if err == nil {
			acknowledged.Add(1)
		} else if failed.Add(1) == 1 {
			log.Print(err)
		}
	}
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
			client.Produce(context.Background(), &kgo.Record{Topic: os.Args[2], Value: value}, done)
		}
		client.Flush(context.Background())
		fmt.Println(acknowledged.Load(), failed.Load())
	}
}
