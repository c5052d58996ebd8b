package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/rival"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// The interfaces that scripts need from the software that runs as a peer.
type (
	// sharer shares files.
	sharer interface {
		// Add stores and announces a file. chunk is the block size in bytes; 0 is the software's default.
		Add(ctx context.Context, r io.Reader, chunk int) (cid.Cid, error)
		// Open reads a file, from the network if necessary.
		Open(ctx context.Context, root cid.Cid) (io.ReadCloser, error)
		// Received returns the bytes of all received blocks, and of the duplicates among them.
		Received() (all, again int64)
	}
	// finder publishes and looks up provider records.
	finder interface {
		// Provide announces that this peer has data, and returns when that is done or ctx ends. It returns the CID of
		// data in either case.
		Provide(ctx context.Context, data []byte) (cid.Cid, error)
		FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error]
		// Table returns the size of the routing table.
		Table() int
	}
	// speaker publishes and receives gossip.
	speaker interface {
		// Listen calls hear with each message of a topic and the peer that forwarded it, until the peer stops.
		Listen(topic string, hear func(data []byte, via peer.ID)) (publish func(context.Context, []byte) error, err error)
		// Repeated returns the number of duplicate messages received.
		Repeated() uint64
	}
	// author writes and reads documents, which it knows by a local name.
	author interface {
		// WriteDoc creates a document with one commit for each value, whose key is its index, and returns a reader's ticket.
		WriteDoc(ctx context.Context, name string, values []string) (ticket string, err error)
		// JoinDoc returns when the first commits of a ticket's document have arrived.
		JoinDoc(ctx context.Context, name, ticket string) error
		ViewDoc(ctx context.Context, name string) (map[string]any, error)
	}
)

var (
	_ sharer  = ours{}
	_ finder  = ours{}
	_ speaker = ours{}
	_ keeper  = ours{}
	_ author  = ours{}
	_ sharer  = (*rival.Boxo)(nil)
	_ keeper  = (*rival.Boxo)(nil)
	_ finder  = (*rival.Kad)(nil)
	_ speaker = (*rival.Gossipsub)(nil)
)

// Ours is the name of the default client.
const Ours = "p2pnode"

// Other clients, by the interface that they implement.
var (
	sharers  = []string{"boxo", "boxo-pin"} // as `ipfs cat` and as `ipfs pin add` fetch
	finders  = []string{"kad-dht"}
	speakers = []string{"gossipsub"}
)

// guest returns the function that opens another client, or nil for ours.
func guest(client string) func(context.Context, sim.Seat) (sim.Guest, error) {
	switch client {
	case "boxo":
		return func(ctx context.Context, s sim.Seat) (sim.Guest, error) { return rival.OpenBoxo(ctx, s, rival.Cat) }
	case "boxo-pin":
		return func(ctx context.Context, s sim.Seat) (sim.Guest, error) { return rival.OpenBoxo(ctx, s, rival.Pin) }
	case "kad-dht":
		return func(ctx context.Context, s sim.Seat) (sim.Guest, error) { return rival.OpenKad(ctx, s) }
	case "gossipsub":
		return func(ctx context.Context, s sim.Seat) (sim.Guest, error) { return rival.OpenGossipsub(ctx, s) }
	}
	return nil
}

// clientParam returns the parameter that selects the peers' software.
func (s Scenario) clientParam() []Param {
	if len(s.Clients) == 0 {
		return nil
	}
	return []Param{{"client", Ours, "the peers' software: p2pnode, " + strings.Join(s.Clients, ", ")}}
}

// checkClient refuses a client that the scenario does not support.
func (s Scenario) checkClient(name string) error {
	known := append([]string{Ours}, s.Clients...)
	if len(s.Clients) > 0 && !slices.Contains(known, name) {
		return fmt.Errorf("scenario %s has no client %q; did you mean %s?", s.Name, name, Nearest(name, known))
	}
	return nil
}

// clientOf reads a parameter that selects the software of some peers. If it is empty, the parameter client applies.
func (r *Run) clientOf(name string) string {
	return parse(r, name, func(s string) (string, error) {
		known := append([]string{Ours}, sharers...)
		switch {
		case s == "":
			return r.Text("client"), nil
		case slices.Contains(known, s):
			return s, nil
		}
		return "", fmt.Errorf("no client %q; did you mean %s?", s, Nearest(s, known))
	})
}

// wireParam selects the exchange protocols of p2pnode peers.
var wireParam = Param{"wire", wireBoth, "protocols of p2pnode peers: both, or bitswap"}

const (
	wireBoth    = "both"
	wireBitswap = "bitswap"
)

// speak applies wireParam to all peers, from their next start on.
func (r *Run) speak() {
	alone := parse(r, wireParam.Name, func(s string) (bool, error) {
		if s != wireBoth && s != wireBitswap {
			return false, fmt.Errorf("%q, want %s or %s", s, wireBoth, wireBitswap)
		}
		return s == wireBitswap, nil
	})
	for _, p := range r.Net.Peers() {
		p.SetNoSwarm(alone)
	}
}

// start starts a peer with the run's client.
func (r *Run) start(ctx context.Context, p *sim.Peer) error {
	return r.startAs(ctx, p, r.Text("client"))
}

// startAs starts a peer with the given client, unless the peers are daemons.
func (r *Run) startAs(ctx context.Context, p *sim.Peer, client string) error {
	open := guest(client)
	if r.Daemon != nil {
		open = r.Daemon
	}
	if open != nil {
		return p.StartGuest(ctx, open)
	}
	return p.Start(ctx)
}

// running returns the software that runs as p, as the interface that the script needs.
func running[T any](p *sim.Peer) T { return runs(p).(T) }

// runs returns the software that runs as p, or nil.
func runs(p *sim.Peer) any {
	if n := p.Node(); n != nil {
		return ours{n}
	}
	return p.Guest()
}

// sent sums the traffic that all peers have sent so far on the matching protocols.
func (r *Run) sent(is func(protocol.ID) bool) measure.Bytes {
	var sum measure.Bytes
	for _, p := range r.Net.Peers() {
		for id, b := range p.Traffic().Protocols {
			if is(protocol.ID(id)) {
				sum.Out += b.Out
				sum.Writes += b.Writes
			}
		}
	}
	return sum
}

// asked counts the exchange's requests so far: wants by CID, requests by leaf number, and opened DAGs.
func (r *Run) asked() int64 { return r.messages("WANT_BLOCK", "WANT_HAVE", "REQUEST", "OPEN") }

// messages returns how many messages of some types were sent so far.
func (r *Run) messages(types ...string) (n int64) {
	for _, c := range r.Net.Messages() {
		if slices.Contains(types, c.Type) {
			n += c.Count
		}
	}
	return n
}

func isExchange(id protocol.ID) bool { return slices.Contains(exchange.Protocols(), id) }
func isDHT(id protocol.ID) bool      { return strings.HasSuffix(string(id), "/kad/1.0.0") }
func isGossip(id protocol.ID) bool {
	return strings.HasPrefix(string(id), "/meshsub/") || strings.HasPrefix(string(id), "/floodsub/")
}

// late reports whether err is a passed deadline.
func late(err error) bool { return errors.Is(err, context.DeadlineExceeded) }

// pollTime is how often a script polls a condition for which there is no event.
const pollTime = 20 * time.Millisecond
