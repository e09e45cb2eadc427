// Writes records conditionally to Flotilla or NATS JetStream, and prints the writes per second.
// Each writer has its own keys, and makes each write conditional on its last one to that key.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Takes the key's version, which is 0 for a new key, and returns its next one.
type write func(key string, version uint64) uint64

var (
	background = context.Background()
	value      = make([]byte, 100)
	// NATS can report this just after it has acknowledged the key's previous write.
	stillInProgress = &jetstream.APIError{ErrorCode: 10164}
)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func toFlotilla(servers, topic string) write {
	client := must(kgo.NewClient(kgo.SeedBrokers(strings.Split(servers, ",")...),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression())))
	return func(key string, version uint64) uint64 {
		condition := kgo.RecordHeader{Key: "flotilla-if-unchanged",
			Value: strconv.AppendUint(nil, version, 10)}
		record := &kgo.Record{Topic: topic, Key: []byte(key), Value: value,
			Headers: []kgo.RecordHeader{condition}}
		return uint64(must(client.ProduceSync(background, record).First()).Offset) + 1
	}
}

// Connects to the stream's leader, as Kafka's clients do. Server nI has the Ith URL.
func toNats(urls, name string) write {
	connect := func(url string) jetstream.JetStream {
		return must(jetstream.New(must(nats.Connect(url, nats.RetryOnFailedConnect(true)))))
	}
	config := jetstream.StreamConfig{Name: name, Subjects: []string{name + ".*"}, Replicas: 3}
	js := connect(urls)
	stream, err := js.CreateStream(background, config)
	for try := 0; err != nil && try < 60; try++ { // the cluster may still be starting
		time.Sleep(500 * time.Millisecond)
		stream, err = js.CreateStream(background, config)
	}
	leader := must(strconv.Atoi(must(stream, err).CachedInfo().Cluster.Leader[1:]))
	js = connect(strings.Split(urls, ",")[leader])
	return func(key string, version uint64) uint64 {
		for {
			ack, err := js.Publish(background, name+"."+key, value,
				jetstream.WithExpectLastSequencePerSubject(version))
			if !errors.Is(err, stillInProgress) {
				return must(ack, err).Sequence
			}
		}
	}
}

func main() {
	servers := flag.String("servers", "", "bootstrap servers, or nats:// URLs")
	name := flag.String("name", "", "an empty topic, or a new stream")
	keys := flag.Int("keys", 1, "of all writers")
	writers := flag.Int("writers", 1, "each has one write in flight")
	length := flag.Duration("length", 4*time.Second, "of the run, after half as much warm-up")
	flag.Parse()
	connect := toFlotilla
	if strings.HasPrefix(*servers, "nats:") {
		connect = toNats
	}
	send := connect(*servers, *name)
	send("first", 0)
	var count atomic.Int64
	var stop atomic.Bool
	var all sync.WaitGroup
	for writer := range *writers {
		all.Go(func() {
			versions := make([]uint64, *keys / *writers)
			for i := 0; !stop.Load(); i = (i + 1) % len(versions) {
				versions[i] = send(fmt.Sprintf("%d-%d", writer, i), versions[i])
				count.Add(1)
			}
		})
	}
	time.Sleep(*length / 2)
	before := count.Load()
	time.Sleep(*length)
	fmt.Println(float64(count.Load()-before) / length.Seconds())
	stop.Store(true)
	all.Wait()
}
