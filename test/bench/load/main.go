// The loads of side-by-side.ts, the same for Kafka's protocol and for JetStream. Prints its figures as one JSON object.
package main

import (
	"crypto/rand"
	"encoding/json"
	"flag"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// A topic, or a stream, with a replica on every node.
type topic interface {
	create() error
	// Place of the node that leads, from 0.
	leader() int
	// Returns before the record is acknowledged; flush waits for all of them.
	send(value []byte)
	flush()
	// Returns when the record is acknowledged.
	write(value []byte) error
	// The function that waits for further records, from the first one on, and counts them.
	reader() func() int
}

type figures map[string]float64

var (
	protocol   = flag.String("protocol", "kafka", "kafka or nats")
	addresses  = flag.String("addresses", "", "HOST:PORT, with commas")
	pids       = flag.String("pids", "", "of all nodes, with commas")
	name       = flag.String("topic", "", "made by every load but read")
	load       = flag.String("load", "write", "write, read, echo or failover")
	partitions = flag.Int("partitions", 1, "of a Kafka topic")
	batchBytes = flag.Int("batch", 1_000_000, "bytes of a Kafka batch at most")
	size       = flag.Int("size", 100, "bytes of a record")
	records    = flag.Int("records", 1, "a load ends after so many records")
	seconds    = flag.Float64("seconds", 60, "or after so long")
)

func main() {
	flag.Parse()
	t := map[string]func() topic{"kafka": openKafka, "nats": openNats}[*protocol]()
	value := make([]byte, *size)
	rand.Read(value)
	if *load != "read" {
		retry(t.create)
		retry(func() error { return t.write(value) })
	}
	loads := map[string]func(topic, []byte) figures{"write": write, "read": read, "echo": echo, "failover": failover}
	check(json.NewEncoder(os.Stdout).Encode(loads[*load](t, value)))
}

func write(t topic, value []byte) figures {
	start := time.Now()
	done := repeat(func() int { t.send(value); return 1 })
	t.flush()
	return figures{"records": done, "seconds": time.Since(start).Seconds()}
}

func read(t topic, _ []byte) figures {
	start := time.Now()
	done := repeat(t.reader())
	return figures{"records": done, "seconds": time.Since(start).Seconds()}
}

// One record at a time, until it is acknowledged and a consumer has it.
func echo(t topic, value []byte) figures {
	next := t.reader()
	next()
	var ms []float64
	repeat(func() int {
		start := time.Now()
		check(t.write(value))
		for next() == 0 {
		}
		ms = append(ms, time.Since(start).Seconds()*1000)
		return 1
	})
	slices.Sort(ms)
	return figures{"p50 ms": ms[len(ms)/2], "p99 ms": ms[len(ms)*99/100]}
}

// From the leader's death to the next acknowledged write.
func failover(t topic, value []byte) figures {
	repeat(func() int { check(t.write(value)); return 1 })
	check(syscall.Kill(must(strconv.Atoi(nodes()[t.leader()])), syscall.SIGKILL))
	start := time.Now()
	retry(func() error { return t.write(value) })
	return figures{"ms": time.Since(start).Seconds() * 1000}
}

func repeat(step func() int) float64 {
	done := 0
	for start := time.Now(); done < *records && time.Since(start).Seconds() < *seconds; {
		done += step()
	}
	return float64(done)
}

func retry(try func() error) {
	start := time.Now()
	for err := try(); err != nil; err = try() {
		if time.Since(start) > 30*time.Second {
			log.Fatal(err)
		}
		time.Sleep(pause)
	}
}

// Between two tries of any client, so that a failover shows the servers' time.
const pause = 20 * time.Millisecond

func nodes() []string { return strings.Split(*pids, ",") }

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
