// Racing franz-go producers at their default settings; see java/Race.java.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func write(client *kgo.Client, writer int, header, offset string) string {
	record := kgo.KeyStringRecord("account", strconv.Itoa(writer))
	record.Topic = os.Args[2]
	record.Headers = []kgo.RecordHeader{{Key: header, Value: []byte(offset)}}
	err := client.ProduceSync(context.Background(), record).FirstErr()
	if errors.Is(err, kerr.InvalidRecord) {
		return "conflict"
	} else if err != nil {
		return strings.Fields(err.Error())[0]
	}
	return strconv.FormatInt(record.Offset, 10)
}

func main() {
	writers, err := strconv.Atoi(os.Args[3])
	clients := make([]*kgo.Client, writers)
	for i := 0; i < writers && err == nil; i++ {
		clients[i], err = kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...))
	}
	if err != nil {
		log.Fatal(err)
	}
	for {
		var header, offset string
		if _, err := fmt.Scan(&header, &offset); err != nil {
			return
		}
		var all sync.WaitGroup
		outcomes := make([]string, writers)
		for i, client := range clients {
			all.Go(func() { outcomes[i] = write(client, i, header, offset) })
		}
		all.Wait()
		fmt.Println(strings.Join(outcomes, " "))
	}
}
