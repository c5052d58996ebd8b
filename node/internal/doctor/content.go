package doctor

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// diagnoseTime bounds the diagnosis of one peer, CID or ticket.
	diagnoseTime = 30 * time.Second
	// searchTime is the part of diagnoseTime for the provider lookup; the rest is for dialling the last provider.
	searchTime = 18 * time.Second
	// holdersMax is how many providers are checked.
	holdersMax = 16
)

// search is the outcome of a provider lookup.
type search struct {
	named int           // providers
	first time.Duration // until the first provider
	took  time.Duration
	cut   bool // ended by a limit
	err   error
}

// Content checks why content cannot be fetched, or why others cannot fetch it from here, and yields each finding
// as soon as it is known. It takes diagnoseTime at most.
func (d *Doctor) Content(ctx context.Context, path unixfs.Path) iter.Seq[Finding] {
	if !path.Root.Defined() {
		return slices.Values([]Finding{problem(block.ErrUndefined.Error(), "name the content: p2pnode doctor CID").named("here")})
	}
	return func(yield func(Finding) bool) {
		ctx, cancel := context.WithTimeout(ctx, diagnoseTime)
		defer cancel()
		if slices.Contains(d.inPlaceRoots(ctx), path.Root) {
			if f := d.checkInPlace(ctx, path.Root); !yield(f.named("in-place")) || f.State == Problem {
				return
			}
		}
		if d.isPaused(ctx, path.Root) && !yield(warning("a restore has paused a ticket of this content, so its holders get nothing", resumeShares).named("shares")) {
			return
		}
		here, p := d.checkStored(ctx, path)
		switch {
		case !yield(here.named("here")), here.State == Problem:
			return
		case d.Host == nil:
			_ = yield(offline()) && yield(offlineVerdict(p).named("verdict"))
			return
		case p.whole():
			d.asProvider(ctx, path.Root, yield)
			return
		}
		want := p.first
		if !want.Defined() {
			want = path.Root
		}
		d.asFetcher(ctx, path, want, yield)
	}
}

// asProvider reports whether peers can find and fetch content that is stored locally.
func (d *Doctor) asProvider(ctx context.Context, root cid.Cid, yield func(Finding) bool) {
	provided, reached := d.checkProvided(ctx, root).named("provided"), d.checkReach(ctx).named("reach")
	_ = yield(provided) && yield(reached) && yield(providerVerdict(provided, reached).named("verdict"))
}

// checkProvided reports whether the DHT has this node's provider record for c.
func (d *Doctor) checkProvided(ctx context.Context, c cid.Cid) Finding {
	name := c
	key, unlisted := d.Tickets.Unlisted(c)
	if unlisted {
		name = key
	}
	at, ordered, err := d.DHT.Provided(ctx, name)
	switch {
	case err != nil:
		return problem(err.Error(), "check the repo's disk with p2pnode doctor")
	case !at.IsZero():
		return ok("the provider record was published at " + utc(at))
	case ordered:
		return warning("the provider record is not published yet", "wait a minute; if this persists, "+checkNode)
	case unlisted: // providing c would publish it
		return ok("no provider record: receivers use the addresses in the ticket")
	}
	return warning("no provider record: only connected peers can find the content here", "publish one with p2pnode provide "+c.String())
}

// asFetcher looks for providers of the missing block want.
func (d *Doctor) asFetcher(ctx context.Context, path unixfs.Path, want cid.Cid, yield func(Finding) bool) {
	if len(d.Host.Network().Peers()) == 0 {
		f := d.checkPeers(ctx).named("peers")
		if f.State == Problem && !yield(f) {
			return
		}
	}

	// The checks of the providers run concurrently. This goroutine alone yields their findings, as they arrive.
	ctx, cancel := context.WithCancel(ctx)
	found := make(chan any) // holder or search
	var looks sync.WaitGroup
	looks.Go(func() { d.findHolders(ctx, &looks, path.Root, want, found) })
	go func() { looks.Wait(); close(found) }()
	defer func() {
		cancel()
		for range found { // until all checks have ended
		}
	}()

	var all []holder
	var s search
	for x := range found {
		f := Finding{}
		switch x := x.(type) {
		case holder:
			all, f = append(all, x), x.Finding
		case search:
			s, f = x, d.reportSearch(x).named("search")
		}
		if !yield(f) {
			return
		}
	}
	yield(verdict(s, all).named("verdict"))
}

// findHolders sends each provider's answer and the lookup's outcome to found. Like get, it also asks the connected
// peers, unless the content is private: its CID must not reach them.
func (d *Doctor) findHolders(ctx context.Context, looks *sync.WaitGroup, root, want cid.Cid, found chan<- any) {
	send := func(x any) {
		select {
		case found <- x:
		case <-ctx.Done():
		}
	}

	// ask checks a peer once. A provider that the lookup has named is always reported, and any other peer only if it
	// has the content.
	asked := make(map[peer.ID]bool)
	ask := func(ai peer.AddrInfo, named bool) {
		if asked[ai.ID] || len(asked) == 2*holdersMax {
			return
		}
		asked[ai.ID] = true
		looks.Go(func() {
			if h := d.askHolder(ctx, ai, root, want); named || h.state == holds {
				send(h)
			}
		})
	}

	s, began := search{}, time.Now()
	limited, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	for ai, err := range d.Tickets.Providers(limited, root) {
		if err != nil {
			s.err, s.cut = err, limited.Err() != nil
			break
		}
		ask(ai, true)
		s.named = len(asked)
		if s.first == 0 {
			s.first = time.Since(began)
		}
		if s.named == holdersMax {
			s.cut = true
			break
		}
	}
	s.took = time.Since(began)
	send(s)

	if _, unlisted := d.Tickets.Unlisted(root); unlisted {
		return
	}
	for _, p := range d.Host.Network().Peers() {
		ask(peer.AddrInfo{ID: p}, false)
	}
}

// reportSearch reports on a provider lookup.
func (d *Doctor) reportSearch(s search) Finding {
	took := max(s.took.Round(time.Millisecond), time.Millisecond)
	switch {
	case s.named > 0:
		found := fmt.Sprintf("found %s in %s, the first after %s", count(s.named, "provider"), took, max(s.first.Round(time.Millisecond), time.Millisecond))
		if s.cut {
			found += "; the lookup was cut short"
		}
		return ok(found)
	case s.cut:
		return problem(fmt.Sprintf("the provider lookup timed out after %s", took), checkNode)
	case s.err != nil:
		return problem("the provider lookup failed: "+s.err.Error(), joinNetwork)
	}
	return problem(fmt.Sprintf("no provider record in network %s; the lookup took %s", d.DHT.Stats().Network, took),
		"run the same p2pnode doctor command on a machine that has the content")
}

// offlineVerdict concludes the diagnosis of content on a node without a network.
func offlineVerdict(p presence) Finding {
	if p.lacking > 0 {
		return problem("the content is missing, and cannot be fetched while the node is offline", startDaemon)
	}
	return warning("the content is stored locally, but peers cannot fetch it while the node is offline", startDaemon)
}

// providerVerdict concludes the diagnosis of local content. It is no better than the findings that it rests on.
func providerVerdict(provided, reached Finding) Finding {
	const local = "the content is stored locally, "
	switch {
	case provided.State == Problem:
		return problem(local+"but its provider record cannot be read", provided.Do)
	case reached.State != OK:
		return warning(local+"but some peers may be unable to reach this node", reached.Do)
	case provided.State != OK:
		return warning(local+"but peers cannot find it in the DHT", provided.Do)
	}
	return ok(local + "and peers can fetch it")
}

// verdict concludes the diagnosis of missing content from the provider lookup and the providers' answers.
func verdict(s search, all []holder) Finding {
	n := make(map[holding]int)
	direct := false
	why := dialerr.Unknown
	for _, h := range all {
		n[h.state]++
		direct = direct || (h.state == holds && h.Path != string(nat.Relayed))
		if h.state == unreached && h.cause != dialerr.Unknown {
			why = h.cause
		}
	}

	// A withdrawal overrides all other answers. Otherwise the most promising one decides.
	const cannot = "the content cannot be fetched: "
	switch {
	case n[withdrawn] > 0:
		return problem(cannot+"the sender has withdrawn the ticket", newTicket)
	case direct:
		return ok("the content can be fetched from " + count(n[holds], "provider"))
	case n[holds] > 0:
		return ok(fmt.Sprintf("the content can be fetched from %s, at the speed of a relay", count(n[holds], "provider")))
	case n[paused] > 0:
		return problem(cannot+"the sender has paused the ticket", askToResume)
	case n[mute] > 0:
		return problem(cannot+"no reachable provider answers block requests", retryProvider)
	case n[lacks] > 0:
		return problem(cannot+"no reachable provider still has it", addAgain)
	case n[unreached] > 0:
		return problem(fmt.Sprintf("%s%s found, none reachable", cannot, count(n[unreached], "provider")), fetchRemedy(why))
	case n[unproven] > 0:
		return problem(cannot+"no reachable peer proves the ticket", checkShare)
	case s.err != nil:
		return problem(cannot+"the provider lookup failed", joinNetwork)
	}
	return problem(cannot+"no provider was found", "check that a node with the content is online, and in the network that p2pnode status shows")
}
