package main

import (
	"net"
	"sync"
	"time"
)

// A connection has at most window packets on their way, like a TCP window of 1 MiB. The link has no loss and no slow start.
const packetSize, window = 16 << 10, 64

// line is one direction of the link. All connections share its rate.
type line struct {
	delay time.Duration
	mbit  int

	mu sync.Mutex
	// freeAt is when the last packet will have been sent.
	freeAt time.Time
}

type packet struct {
	data    []byte
	arrival time.Time
}

func serveLink(set settings) error {
	listener, err := net.Listen("tcp", set.listen)
	if err != nil {
		return err
	}
	out, back := &line{delay: set.delay, mbit: set.mbit}, &line{delay: set.delay, mbit: set.mbit}
	for {
		near, err := listener.Accept()
		if err != nil {
			return err
		}
		far, err := net.Dial("tcp", set.target.client.EndpointURL().Host)
		if err != nil {
			return err
		}
		go out.forward(far, near)
		go back.forward(near, far)
	}
}

// schedule returns when a packet arrives that is sent after all earlier ones.
func (l *line) schedule(size int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.After(l.freeAt) {
		l.freeAt = now
	}
	l.freeAt = l.freeAt.Add(time.Duration(8*size) * time.Microsecond / time.Duration(l.mbit))
	return l.freeAt.Add(l.delay)
}

// forward copies until from ends, and then closes to.
func (l *line) forward(to, from net.Conn) {
	defer to.Close()
	packets := make(chan packet, window)
	go func() {
		defer close(packets)
		for {
			data := make([]byte, packetSize)
			n, err := from.Read(data)
			if err != nil {
				return
			}
			packets <- packet{data: data[:n], arrival: l.schedule(n)}
		}
	}()
	for p := range packets {
		time.Sleep(time.Until(p.arrival))
		_, _ = to.Write(p.data) // after a failure, the other direction closes from
	}
}
