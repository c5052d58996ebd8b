package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/p2pnode/p2pnode/exchange"
)

const (
	// meetDelay is how long something that came by a ticket must have been fetched before others with the ticket
	// are told, and looked for: for less it is not worth a search.
	meetDelay = 2 * time.Second
	// meetPause is how long it is until others are looked for again; then twice as long, up to meetPauseMax.
	meetPause    = 5 * time.Second
	meetPauseMax = time.Minute
	// meetTime is how long a search may take.
	meetTime = 30 * time.Second
	// companyMax is with how many others something is fetched, at most, whom a search has named; meetingsMax is
	// how many such searches go on at a time.
	companyMax  = 16
	meetingsMax = 16
)

// fetching is something that came by a ticket, while it is fetched.
type fetching struct {
	root cid.Cid
	done <-chan struct{}
}

// meeting has those who fetch the same by a ticket find each other, until ctx ends: so they have it from one
// another, and who has made the ticket may leave once others have it.
func (n *Node) meeting(ctx context.Context) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	slots := make(chan struct{}, meetingsMax)
	for {
		select {
		case f := <-n.holders.fetching:
			select {
			case slots <- struct{}{}:
				tasks.Go(func() { n.joinOthers(ctx, f); <-slots })
			default: // there are others to have it from
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (n *Node) joinOthers(ctx context.Context, f fetching) {
	x, ok := n.holders.of(f.root)
	if !ok {
		return
	}
	// The first pause is over even if the fetch is: whoever has all of it is of use to others.
	if !sleep(ctx, nil, meetDelay) || !n.awaitRoot(ctx, x.key, f.done) {
		return
	}
	if err := n.dht.ProvideNew(ctx, x.key); err != nil {
		n.log.Warn("let others with the ticket find this node", "cid", f.root, "err", err)
	}
	for pause := meetPause; ; pause = min(2*pause, meetPauseMax) {
		select {
		case <-f.done:
			return
		default:
			n.lookForHolders(ctx, x.key)
		}
		if !sleep(ctx, f.done, pause) {
			return
		}
	}
}

// awaitRoot reports whether the root of a ticket's content arrives before its fetch is done.
func (n *Node) awaitRoot(ctx context.Context, key cid.Cid, done <-chan struct{}) bool {
	for fetching := true; ; fetching = sleep(ctx, done, partPoll) {
		if !fetching && n.flush(ctx) != nil {
			return false
		}
		if here, err := n.hasByTicket(ctx, key); here || err != nil || !fetching {
			return here
		}
	}
}

// sleep returns false if it was cut short.
func sleep(ctx context.Context, done <-chan struct{}, d time.Duration) bool {
	pause := time.NewTimer(d)
	defer pause.Stop()
	select {
	case <-pause.C:
		return true
	case <-done:
	case <-ctx.Done():
	}
	return false
}

const (
	// partTime is how long peers may take to note that something has arrived.
	partTime = time.Second
	partPoll = 200 * time.Millisecond
	// stayTime and stayTimeMax are how long a node stays for others: see Part.
	stayTime    = time.Minute
	stayTimeMax = 10 * time.Minute
)

// Part is for a node that is closed after it has got something by a ticket. If others still fetch it, it returns when they
// have it, or are gone, or ctx ends, and calls stays before it waits for that. It gives them as long as it has taken
// itself, up to stayTime; and if whoever made the ticket has left, up to stayTimeMax, as there may be nobody else to have
// it from. In the end it lets the peers that this node had something from take note that it has arrived.
func (n *Node) Part(ctx context.Context, root cid.Cid, stays func()) {
	if n.host == nil {
		return
	}
	ctx, unbind := n.life.Bind(ctx)
	defer unbind()
	x, ok := n.holders.of(root)
	if !ok || ctx.Err() != nil {
		return
	}
	connected := func(p peer.ID) bool { return n.host.Network().Connectedness(p) != network.NotConnected }
	needed := func(r exchange.Receiver) bool { return r.Leaves < r.Of && connected(r.Peer) }
	began, fair := time.Now(), min(time.Since(n.began), stayTime)
	for told := false; slices.ContainsFunc(n.Receivers(root), needed); told = true {
		stayed := time.Since(began)
		if stayed > stayTimeMax || stayed > fair && connected(x.maker.ID) {
			break
		}
		if !told && stays != nil {
			stays()
		}
		if !sleep(ctx, nil, partPoll) {
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, partTime)
	defer cancel()
	var pings sync.WaitGroup
	defer pings.Wait()
	for i, p := range n.host.Network().Peers() {
		if i == companyMax {
			return
		}
		pings.Go(func() { <-ping.Ping(ctx, n.host, p) })
	}
}

// lookForHolders connects to others who have a ticket.
func (n *Node) lookForHolders(ctx context.Context, key cid.Cid) {
	ctx, cancel := context.WithTimeout(ctx, meetTime)
	defer cancel()
	var dials sync.WaitGroup
	defer dials.Wait()
	met := 0
	for p, err := range n.dht.FindProviders(ctx, key) {
		if err != nil || met == companyMax {
			return
		}
		met++
		if n.host.Network().Connectedness(p.ID) == network.NotConnected {
			dials.Go(func() { n.greet(ctx, peer.AddrInfo(p)) })
		}
	}
}
