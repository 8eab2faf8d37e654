package main

import (
	"bytes"
	"context"
	"net"
	"time"
)

const (
	pieceBytes        = 16 << 10
	piecesInFlightMax = 4096
)

// dial connects over a link with the bandwidth and the round-trip time of the flags.
func dial(ctx context.Context, address string) (net.Conn, error) {
	socket, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil || (*mbit == 0 && *roundTrip == 0) {
		return socket, err
	}
	if *mbit > 0 { // or the kernel would acknowledge megabytes that have not crossed the link
		must(socket.(*net.TCPConn).SetReadBuffer(8 * pieceBytes))
	}
	near, far := net.Pipe()
	go carry(far, socket)
	go carry(socket, far)
	return near, nil
}

// carry copies one direction of the link until it ends.
func carry(from, to net.Conn) {
	type piece struct {
		data  []byte
		dueAt time.Time
	}
	inFlight := make(chan piece, piecesInFlightMax)
	defer close(inFlight)
	go func() {
		defer to.Close()
		for next := range inFlight {
			time.Sleep(time.Until(next.dueAt))
			_, _ = to.Write(next.data) // the other direction notices a broken connection
		}
	}()
	buffer := make([]byte, pieceBytes)
	var freeAt time.Time
	for {
		size, err := from.Read(buffer)
		if err != nil {
			return
		}
		if *mbit > 0 {
			if time.Since(freeAt) > 50*time.Millisecond { // the link was idle; shorter gaps are late wakeups
				freeAt = time.Now()
			}
			freeAt = freeAt.Add(time.Duration(float64(8*size) / *mbit * float64(time.Microsecond)))
			time.Sleep(time.Until(freeAt))
		}
		inFlight <- piece{bytes.Clone(buffer[:size]), time.Now().Add(*roundTrip / 2)}
	}
}
