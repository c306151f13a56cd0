// The load of load.c on what vortex-lua is measured beside: so many clients, each with one durable write in flight, for so long.
//
//	others etcd|nats|redis|zookeeper HOST:PORT,... CLIENTS[/CONNECTIONS] SECONDS VALUE_BYTES write
//
// Each client has a connection to itself, or they share some. A connection is a client object of the system's own library.
// etcd: puts over its Go client. nats: publishes to a JetStream stream with three replicas on files, each acknowledged.
// redis: SET, then WAIT for one replica. zookeeper: setData.
// Prints what load.c prints: answers per second, errors, and the latency in us at the quantiles 0.5, 0.99 and 1.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/nats-io/nats.go"
	"github.com/samuel/go-zookeeper/zk"
	"go.etcd.io/etcd/clientv3"
)

const keys = 1000

func fail(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "others:", err)
		os.Exit(1)
	}
}

// A client's write of a value under a key.
type writer func(key string, value string) error

func etcdWriter(endpoint string) writer {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, DialTimeout: 5 * time.Second})
	fail(err)
	return func(key, value string) error {
		_, err := client.Put(context.Background(), key, value)
		return err
	}
}

func natsWriter(endpoint string) writer {
	connection, err := nats.Connect("nats://" + endpoint)
	fail(err)
	stream, err := connection.JetStream()
	fail(err)
	return func(key, value string) error {
		_, err := stream.Publish("bench."+key, []byte(value))
		return err
	}
}

// WAIT blocks its connection, so the clients that share one send their writes together, with one WAIT behind them.
func redisWriter(endpoint string) writer {
	type request struct {
		key, value string
		done       chan error
	}
	connection, err := redis.Dial("tcp", endpoint)
	fail(err)
	requests := make(chan request, 1024)
	go func() {
		for first := range requests {
			batch := []request{first}
			for len(requests) > 0 {
				batch = append(batch, <-requests)
			}
			for _, r := range batch {
				fail(connection.Send("SET", r.key, r.value))
			}
			_, err := connection.Do("WAIT", 1, 0) // without a timeout it returns only when a replica has them
			for _, r := range batch {
				r.done <- err
			}
		}
	}()
	return func(key, value string) error {
		done := make(chan error, 1)
		requests <- request{key, value, done}
		return <-done
	}
}

func zookeeperSession(endpoint string) *zk.Conn {
	session, _, err := zk.Connect([]string{endpoint}, 10*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	fail(err)
	retry(func() error {
		_, _, err := session.Exists("/")
		return err
	})
	return session
}

func zookeeperWriter(endpoint string) writer {
	session := zookeeperSession(endpoint)
	atExit = append(atExit, session.Close) // sessions that expire would disturb the next measurement
	return func(key, value string) error {
		_, err := session.Set("/"+key, []byte(value), -1)
		return err
	}
}

var atExit []func()

// Waits for servers that have just been started.
func retry(try func() error) {
	err := try()
	for end := time.Now().Add(time.Minute); err != nil && time.Now().Before(end); err = try() {
		time.Sleep(200 * time.Millisecond)
	}
	fail(err)
}

func makeStream(endpoint string) error {
	connection, err := nats.Connect("nats://" + endpoint)
	if err != nil {
		return err
	}
	defer connection.Close()
	stream, err := connection.JetStream()
	fail(err)
	_, err = stream.AddStream(&nats.StreamConfig{Name: "bench", Subjects: []string{"bench.>"}, Replicas: 3, Storage: nats.FileStorage})
	return err
}

func makeNodes(endpoint string) error {
	session := zookeeperSession(endpoint)
	defer session.Close()
	if made, _, err := session.Exists("/0"); made || err != nil {
		return err
	}
	var creations []interface{}
	for key := 0; key < keys; key++ {
		creations = append(creations, &zk.CreateRequest{Path: "/" + strconv.Itoa(key), Acl: zk.WorldACL(zk.PermAll)})
	}
	_, err := session.Multi(creations...)
	return err
}

func hasReplicas(endpoint string) error {
	connection, err := redis.Dial("tcp", endpoint)
	if err != nil {
		return err
	}
	defer connection.Close()
	if info, _ := redis.String(connection.Do("INFO", "replication")); strings.Count(info, "state=online") != 2 {
		return fmt.Errorf("%s lacks a replica", endpoint)
	}
	return nil
}

var systems = map[string]struct {
	connect func(endpoint string) writer
	prepare func(endpoint string) error
}{
	"etcd":      {etcdWriter, nil},
	"nats":      {natsWriter, makeStream},
	"redis":     {redisWriter, hasReplicas},
	"zookeeper": {zookeeperWriter, makeNodes},
}

func main() {
	if len(os.Args) != 7 || systems[os.Args[1]].connect == nil || os.Args[6] != "write" {
		fmt.Fprintln(os.Stderr, "usage: others etcd|nats|redis|zookeeper HOST:PORT,... CLIENTS[/CONNECTIONS] SECONDS VALUE_BYTES write")
		os.Exit(2)
	}
	endpoints := strings.Split(os.Args[2], ",")
	counts := strings.Split(os.Args[3], "/")
	clients, err := strconv.Atoi(counts[0])
	fail(err)
	connections, err := strconv.Atoi(counts[len(counts)-1])
	fail(err)
	seconds, err := strconv.ParseFloat(os.Args[4], 64)
	fail(err)
	size, err := strconv.Atoi(os.Args[5])
	fail(err)
	value := strings.Repeat("v", size)
	system := systems[os.Args[1]]
	if system.prepare != nil {
		retry(func() error { return system.prepare(endpoints[0]) })
	}

	writers := make([]writer, connections)
	for i := range writers {
		writers[i] = system.connect(endpoints[i%len(endpoints)])
	}
	var mutex sync.Mutex
	var group sync.WaitGroup
	var all []time.Duration
	errors := 0
	begun := time.Now()
	end := begun.Add(time.Duration(seconds * float64(time.Second)))
	for i := 0; i < clients; i++ {
		group.Add(1)
		go func(write writer, key int) {
			defer group.Done()
			var mine []time.Duration
			failed := 0
			for time.Now().Before(end) {
				key = int((uint32(key)*1103515245 + 12345) % keys) // as in load.c
				sent := time.Now()
				if write(strconv.Itoa(key), value) != nil {
					failed++
				}
				mine = append(mine, time.Since(sent))
			}
			mutex.Lock()
			all = append(all, mine...)
			errors += failed
			mutex.Unlock()
		}(writers[i%connections], i)
	}
	group.Wait()
	took := time.Since(begun).Seconds()
	for _, end := range atExit {
		end()
	}
	sort.Slice(all, func(a, b int) bool { return all[a] < all[b] })
	at := func(q float64) int64 {
		return all[int(float64(len(all)-1)*q)].Microseconds()
	}
	fmt.Printf("%.0f %d %d %d %d\n", float64(len(all))/took, errors, at(0.5), at(0.99), at(1))
}
