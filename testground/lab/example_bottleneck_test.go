package lab_test

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/testground/lab"
)

// Two peers of an office download at once, behind their provider's policer. "go run . run office" plays it.
func ExampleBottleneck() {
	lab.Main(office)
}

var office = lab.Scenario{
	Name:  "office",
	Doc:   "two downloads share a policed link",
	Peers: 3,
	Run: func(ctx context.Context, net *lab.Network) error {
		const size, rate, bucket = 1_000_000, 8_000_000, 100_000
		server, staff := net.Peers()[0], net.Peers()[1:]
		for _, p := range staff {
			link := p.Link()
			link.Shared = lab.Bottleneck{Name: "office", Up: rate, Down: rate, Bucket: bucket}
			p.SetLink(link)
		}

		if err := net.StartHosts(ctx, nil); err != nil {
			return err
		}
		server.Host().SetStreamHandler("/file", func(s network.Stream) {
			defer s.Close()
			s.Write(make([]byte, size)) // the reader notices a failure
		})

		began := time.Now()
		err := lab.Each(ctx, staff, func(ctx context.Context, p *lab.Peer) error {
			if err := p.Host().Connect(ctx, server.Info()); err != nil {
				return err
			}
			s, err := p.Host().NewStream(ctx, server.Info().ID, "/file")
			if err != nil {
				return err
			}
			defer s.Close()
			if _, err := io.CopyN(io.Discard, s, size); err != nil {
				return err
			}
			p.Record("download_time_s", time.Since(began).Seconds())
			return nil
		})
		if err != nil {
			return err
		}

		least := time.Duration(len(staff)*size-bucket) * 8 * time.Second / rate
		if took := time.Since(began); took < least {
			return fmt.Errorf("the downloads took %v, but the policer allows no less than %v", took, least)
		}
		return nil
	},
}
