package scenario

import (
	"context"
	"encoding/hex"
	"fmt"
	"strconv"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// catchUp: one peer has written a document, and the others join it by a ticket. They begin without a connection.
var catchUp = Scenario{
	Name: "catch-up", Doc: "peers join a document and fetch its history", Peers: 2,
	TimeMax: time.Hour, Daemons: AnyDaemons,
	Params: []Param{{"commits", "200", "length of the history; each commit sets a value of 1,000 characters"}, rttParam},
	Run:    runCatchUp,
}

const (
	catchUpName  = "history"
	catchUpBytes = 500 // random ones in a value, which shows them in hex
)

func runCatchUp(ctx context.Context, r *Run) error {
	var values []string
	for range r.Int("commits") {
		random := file{seed: r.Net.Rand().Uint64(), size: catchUpBytes}.bytes()
		values = append(values, hex.EncodeToString(random))
	}
	if err := r.populateAt(r.Duration("rtt")); err != nil {
		return err
	}
	peers := r.Net.Peers()
	if err := r.Start(ctx, peers); err != nil {
		return err
	}
	ticket, err := running[author](peers[0]).WriteDoc(ctx, catchUpName, values)
	if err != nil {
		return fmt.Errorf("%s writes a document: %w", peers[0], err)
	}

	return sim.Each(ctx, peers[1:], func(ctx context.Context, p *sim.Peer) error {
		began := time.Now()
		reader := running[author](p)
		if err := reader.JoinDoc(ctx, catchUpName, ticket); err != nil {
			return fmt.Errorf("join the document: %w", err)
		}
		if err := awaitValues(ctx, reader, values); err != nil {
			return fmt.Errorf("read the document: %w", err)
		}
		r.Measure.Add("catch_up_time_s", r.Net.Age(), p.Number(), time.Since(began).Seconds())
		return nil
	})
}

// awaitValues returns when the reader's document has all values, and fails if one is wrong.
func awaitValues(ctx context.Context, reader author, values []string) error {
	for ctx.Err() == nil {
		view, err := reader.ViewDoc(ctx, catchUpName)
		if err != nil {
			return err
		}
		if len(view) < len(values) {
			backoff.Sleep(ctx, pollTime)
			continue
		}

		for i, v := range values {
			if view[strconv.Itoa(i)] != v {
				return fmt.Errorf("value %d: %w", i, errWrongBytes)
			}
		}
		return nil
	}
	return ctx.Err()
}
