package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func statCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:         "stat",
		Short:       "Print the node's counters",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			st, err := b.Counters(ctx)
			if err != nil {
				return err
			}
			return a.Result(st, func() error { return a.printStat(st) })
		}),
	}
	c.AddCommand(statExchangeCommand(a))
	return c
}

func (a *app) printStat(st control.Stat) error {
	lines, err := env.Flatten(st)
	if err != nil {
		return err
	}
	return a.PrintLines(lines)
}

// traffic is the block exchange with one peer. Sizes are in bytes.
type traffic struct {
	Peer     string  `json:"peer"`
	BytesIn  int64   `json:"bytes_in"`
	BytesDup int64   `json:"bytes_dup"`
	BytesOut int64   `json:"bytes_out"`
	Rate     float64 `json:"rate"` // bytes/s from the peer
	RTTNS    int64   `json:"rtt_ns"`
	Asked    int     `json:"asked"`
	Queued   int     `json:"queued"`
	State    string  `json:"state"`
	Swarm    bool    `json:"swarm"` // it speaks the swarm protocol
	// BlocksByName came by bitswap; their bytes are not counted by peer.
	BlocksByName int `json:"blocks_by_name"`
}

type exchanged struct {
	Limits node.Limits `json:"limits"`
	Peers  []traffic   `json:"peers"`
}

func statExchangeCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "exchange",
		Short:       "Print block exchange statistics for each peer",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			st, err := b.Counters(ctx)
			if err != nil {
				return err
			}
			all := exchanged{Peers: trafficOf(st)}
			if st.Exchange != nil {
				all.Limits = st.Exchange.Limits
			}
			return a.Result(all, func() error { return a.printTraffic(all) })
		}),
	}
}

// trafficOf merges the bitswap and swarm statistics of each peer. The peers with the most traffic come first.
func trafficOf(st control.Stat) []traffic {
	if st.Exchange == nil { // offline
		return []traffic{}
	}
	by := make(map[string]*traffic)
	of := func(id string) *traffic {
		if by[id] == nil {
			by[id] = &traffic{Peer: id}
		}
		return by[id]
	}

	// Table has the bitswap peers, and Members the swarm peers. A peer can be in both.
	for _, p := range st.Exchange.Table {
		t := of(p.Peer.String())
		t.BlocksByName = p.BlocksIn
		t.BytesOut = p.BytesOut
		t.Rate = p.Rate
		t.RTTNS = int64(p.RTT)
		t.Asked, t.Queued = p.Asked, p.Queued
		if p.Stalled {
			t.State = "silent"
		}
	}
	for _, p := range st.Exchange.Members {
		t := of(p.Peer.String())
		t.Swarm = true
		t.BytesIn, t.BytesDup = p.BytesIn, p.BytesDup
		t.BytesOut += p.BytesOut
		t.Asked += p.Asked
		t.Queued += p.Queued
		t.Rate = max(t.Rate, p.Rate)
		t.RTTNS = cmp.Or(t.RTTNS, int64(p.RTT))
		if p.Stalled {
			t.State = "silent"
		}
	}

	list := make([]traffic, 0, len(by))
	for _, t := range by {
		list = append(list, *t)
	}
	slices.SortFunc(list, func(a, b traffic) int {
		return cmp.Or(cmp.Compare(b.BytesIn+b.BytesOut, a.BytesIn+a.BytesOut), cmp.Compare(b.BlocksByName, a.BlocksByName), strings.Compare(a.Peer, b.Peer))
	})
	return list
}

func (a *app) printTraffic(all exchanged) error {
	if text := limitsText(all.Limits); text != "" {
		if err := a.Println("limits: " + text); err != nil {
			return err
		}
	}
	w := tabwriter.NewWriter(a.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "in\tduplicate\tbitswap blocks\tout\tout/in\trate\tRTT\t  peer")
	for _, t := range all.Peers {
		ratio := "–"
		if t.BytesIn > 0 {
			ratio = fmt.Sprintf("%.2f", float64(t.BytesOut)/float64(t.BytesIn))
		}
		name := t.Peer
		if t.State != "" {
			name += " (stalled)"
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s/s\t%v\t  %s\n", env.Size(t.BytesIn), env.Size(t.BytesDup), t.BlocksByName, env.Size(t.BytesOut), ratio,
			env.Size(int64(t.Rate)), time.Duration(t.RTTNS).Round(time.Millisecond/10), name)
	}
	return w.Flush()
}
