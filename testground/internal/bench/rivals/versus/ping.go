package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
)

const pingEvery = 50 * time.Millisecond

// startPing sends datagrams from one host to another, which echoes them. stop returns the 95th
// percentile of the round trips of those that came back.
func startPing(from, to *netns.Host) (stop func() (time.Duration, error), err error) {
	client, err := listenUDP(from)
	if err != nil {
		return nil, err
	}
	server, err := listenUDP(to)
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	var all sync.WaitGroup
	var trips []time.Duration
	began := time.Now()
	all.Go(func() { readUDP(server, func(b []byte, sender net.Addr) { server.WriteTo(b, sender) }) })
	all.Go(func() {
		readUDP(client, func(b []byte, _ net.Addr) {
			trips = append(trips, time.Since(began)-time.Duration(binary.BigEndian.Uint64(b)))
		})
	})
	all.Go(func() {
		for range time.Tick(pingEvery) {
			if _, err := client.WriteTo(binary.BigEndian.AppendUint64(nil, uint64(time.Since(began))), server.LocalAddr()); err != nil {
				return
			}
		}
	})
	return func() (time.Duration, error) {
		err := errors.Join(client.Close(), server.Close())
		all.Wait()
		if len(trips) == 0 {
			return 0, fmt.Errorf("ping %s: no answer", to.Addr())
		}
		slices.Sort(trips)
		return trips[len(trips)*95/100], err
	}, nil
}

func listenUDP(h *netns.Host) (c net.PacketConn, err error) {
	err = h.Do(func() (err error) {
		c, err = net.ListenPacket("udp", net.JoinHostPort(h.Addr().String(), "0"))
		return err
	})
	return c, err
}

// readUDP passes on datagrams until c is closed.
func readUDP(c net.PacketConn, take func([]byte, net.Addr)) {
	b := make([]byte, 8)
	for {
		_, sender, err := c.ReadFrom(b)
		if err != nil {
			return
		}
		take(b, sender)
	}
}
