// far-memcached makes one memcached server look like several slow ones, and counts the blocks that a client keeps in flight.
// It delays the requests of one verb, get or set, that transfer a block. Needs Go 1.19.
//
//	far-memcached CONTROL_ADDRESS SERVER_ADDRESS LISTEN_ADDRESS...
//	curl 'CONTROL_ADDRESS/_set?verb=get&latency=500ms'   # returns the peaks since the last call
package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"
)

const (
	partBytes         = 512 << 10 // a block is stored in parts of this size
	queuedRequestsMax = 4096
)

var (
	mu                         sync.Mutex // guards all of these
	verb                       string
	latency                    time.Duration
	delayedBytes               = map[net.Conn]int{} // has only the connections with delayed requests
	peakBytes, peakConnections int
)

type request struct {
	data         []byte
	delayedBytes int
	due          time.Time
}

// count adds bytes to those in flight on a connection. The caller holds mu.
func count(client net.Conn, change int) {
	if delayedBytes[client] += change; delayedBytes[client] == 0 {
		delete(delayedBytes, client)
	}
	total := 0
	for _, n := range delayedBytes {
		total += n
	}
	if total > peakBytes {
		peakBytes = total
	}
	if len(delayedBytes) > peakConnections {
		peakConnections = len(delayedBytes)
	}
}

func receive(client net.Conn, requests chan<- request) {
	defer close(requests)
	in := bufio.NewReader(client)
	for {
		line, err := in.ReadBytes('\n')
		words := bytes.Fields(line)
		if err != nil || len(words) == 0 {
			return
		}
		r, command, size := request{data: line}, string(words[0]), 0
		if command == "get" && len(words) > 2 {
			size = (len(words) - 1) * partBytes
		} else if (command == "set" || command == "add") && len(words) > 4 {
			size, _ = strconv.Atoi(string(words[4]))
			r.data = make([]byte, len(line)+size+len("\r\n"))
			if _, err := io.ReadFull(in, r.data[copy(r.data, line):]); err != nil {
				return
			}
		}
		mu.Lock()
		if command == verb && size >= partBytes {
			r.delayedBytes, r.due = size, time.Now().Add(latency)
			count(client, size)
		}
		mu.Unlock()
		requests <- r
	}
}

func relay(client net.Conn, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	defer server.Close()
	go io.Copy(client, server)
	requests := make(chan request, queuedRequestsMax)
	go receive(client, requests)
	for r := range requests {
		time.Sleep(time.Until(r.due))
		mu.Lock()
		count(client, -r.delayedBytes)
		mu.Unlock()
		server.Write(r.data)
	}
}

func control(w http.ResponseWriter, r *http.Request) {
	mu.Lock()
	defer mu.Unlock()
	verb = r.URL.Query().Get("verb")
	latency, _ = time.ParseDuration(r.URL.Query().Get("latency"))
	fmt.Fprintf(w, `{"peak_bytes":%d,"peak_connections":%d}`+"\n", peakBytes, peakConnections)
	peakBytes, peakConnections = 0, 0
}

func main() {
	for _, address := range os.Args[3:] {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			for {
				client, err := listener.Accept()
				if err != nil {
					log.Fatal(err)
				}
				go relay(client, os.Args[2])
			}
		}()
	}
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(control)))
}
