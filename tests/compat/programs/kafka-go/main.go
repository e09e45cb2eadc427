// A kafka-go consumer at its default settings; see tests/compat/consumers.py.
//
//	consume BOOTSTRAP GROUP TOPIC...
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/segmentio/kafka-go"
)

func main() {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers:     strings.Split(os.Args[1], ","),
		GroupID:     os.Args[2],
		GroupTopics: os.Args[3:],
	})
	for {
		m, err := reader.ReadMessage(context.Background())
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s,%d,%x,%x\n", m.Topic, m.Offset, m.Key, m.Value)
	}
}
