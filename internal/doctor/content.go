package doctor

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/cause"
	"github.com/p2pnode/p2pnode/internal/reach"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// diagnoseTime is how long it takes at most to find out what is wrong with one thing.
	diagnoseTime = 30 * time.Second
	// searchTime of that is for the search of providers: what is left is to meet the last of them.
	searchTime = 18 * time.Second
	// holdersMax is how many peers are looked at for one content.
	holdersMax = 16
)

// search is how a search for providers went.
type search struct {
	named int           // providers
	first time.Duration // after which the first was named
	took  time.Duration
	cut   bool // it was ended before its time
	err   error
}

// Content checks why content cannot be fetched, or why others cannot fetch it from here, and yields each finding
// as soon as it is known. It takes diagnoseTime at most.
func (d *Doctor) Content(ctx context.Context, path unixfs.Path) iter.Seq[Finding] {
	if !path.Root.Defined() {
		return slices.Values([]Finding{{Name: "here", State: Problem, Found: block.ErrUndefined.Error(), Do: "name the content by its CID"}})
	}
	return func(yield func(Finding) bool) {
		ctx, cancel := context.WithTimeout(ctx, diagnoseTime)
		defer cancel()
		here, p := d.checkHere(ctx, path)
		switch {
		case !yield(here), here.State == Problem:
			return
		case d.Host == nil:
			yield(offline())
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

// asProvider reports whether others can get from here what is here.
func (d *Doctor) asProvider(ctx context.Context, root cid.Cid, yield func(Finding) bool) {
	f := d.checkReach(ctx)
	f.Name = "reach"
	if yield(d.checkProvided(ctx, root)) && yield(f) {
		yield(Finding{Name: "verdict", State: OK, Found: "get finds it here, without the network",
			Do: "if somebody else cannot get it: p2pnode doctor " + d.nameOf(unixfs.Path{Root: root}) + ", there"})
	}
}

// checkProvided reports whether the network knows that this node has c.
func (d *Doctor) checkProvided(ctx context.Context, c cid.Cid) Finding {
	f := Finding{Name: "provided", State: OK}
	name := c
	key, unlisted := d.Tickets.Unlisted(c)
	if unlisted {
		name = key
	}
	at, ordered, err := d.DHT.Provided(ctx, name)
	switch {
	case err != nil:
		f.State, f.Found, f.Do = Problem, err.Error(), "see that the repo can be read: p2pnode doctor"
	case !at.IsZero():
		f.Found = "the network was told that it is here: " + at.UTC().Format("2006-01-02 15:04 UTC")
	case ordered:
		f.State, f.Found, f.Do = Warning, "the network was not told yet that it is here", "wait a moment; if it stays so, p2pnode doctor says what is wrong with the network"
	case unlisted: // providing c would publish it
		f.Found = "the network is not told that it is here: only peers that are connected get it, with the ticket"
	default:
		f.Found, f.Do = "the network is not told that it is here: only peers that are connected get it", "p2pnode provide "+c.String()
	}
	return f
}

// asFetcher looks for peers that have what is missing here.
func (d *Doctor) asFetcher(ctx context.Context, path unixfs.Path, want cid.Cid, yield func(Finding) bool) {
	if len(d.Host.Network().Peers()) == 0 {
		f := d.checkPeers(ctx)
		f.Name = "peers"
		if f.State == Problem && !yield(f) {
			return
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	found := make(chan any) // holder or search
	var looks sync.WaitGroup
	looks.Go(func() { d.findHolders(ctx, &looks, path.Root, want, found) })
	go func() { looks.Wait(); close(found) }()
	defer func() {
		cancel()
		for range found { // until all looks have ended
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
			s, f = x, d.searched(x)
		}
		if !yield(f) {
			return
		}
	}
	yield(verdict(d.nameOf(path), s, all))
}

// nameOf is by what somebody gets it. What is found by ticket alone has no other name for others.
func (d *Doctor) nameOf(path unixfs.Path) string {
	if _, unlisted := d.Tickets.Unlisted(path.Root); unlisted {
		return "with the ticket"
	}
	return strings.TrimPrefix(path.String(), "/ipfs/")
}

// findHolders sends those who may have want, and how the search for them went. Peers that are connected are
// asked as well, as get does; but not for what is found by ticket alone, of which strangers are to hear nothing.
func (d *Doctor) findHolders(ctx context.Context, looks *sync.WaitGroup, root, want cid.Cid, found chan<- any) {
	send := func(x any) {
		select {
		case found <- x:
		case <-ctx.Done():
		}
	}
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
		if s.named = len(asked); s.first == 0 {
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

// searched tells how a search went.
func (d *Doctor) searched(s search) Finding {
	f := Finding{Name: "search", State: OK}
	took := s.took.Round(100 * time.Millisecond)
	switch {
	case s.named > 0:
		f.Found = fmt.Sprintf("peers that say they have it: %d; the first was named after %s, and the search took %s", s.named, s.first.Round(10*time.Millisecond), took)
		if s.cut {
			f.Found += ", and was not ended"
		}
	case s.cut:
		f.State, f.Found, f.Do = Problem, fmt.Sprintf("nobody was named who has it within %s", took), "p2pnode doctor says how this node stands in the network"
	case s.err != nil:
		f.State, f.Found, f.Do = Problem, s.err.Error(), "p2pnode peers connect MULTIADDR joins a network"
	default:
		f.State, f.Found = Problem, fmt.Sprintf("nobody in the network %s says that they have it; the search took %s", d.DHT.Stats().Network, took)
		f.Do = "on a machine that has it, p2pnode doctor with the same CID says whether the network knows; p2pnode status says which network it is in"
	}
	return f
}

// verdict is what follows from all that was found.
func verdict(name string, s search, all []holder) Finding {
	f := Finding{Name: "verdict", State: Problem}
	get := "p2pnode get " + name
	count := make(map[holding]int)
	direct := 0
	why := cause.Unknown
	for _, h := range all {
		count[h.state]++
		if h.state == holds && h.Path != string(reach.Relayed) {
			direct++
		}
		if h.state == unreached {
			why = h.cause
		}
	}
	switch {
	case count[withdrawn] > 0:
		f.Found, f.Do = "the issuer has withdrawn the ticket", "ask who made it for a new one"
	case direct > 0:
		f.State, f.Found, f.Do = OK, fmt.Sprintf("it can be fetched: peers that have it and are reached: %d", count[holds]), get
	case count[holds] > 0:
		f.State, f.Found, f.Do = OK, "it can be fetched, through a relay: no faster than that carries", get
	case count[mute] > 0:
		f.Found, f.Do = "whoever may have it does not answer questions for blocks", "try again in a minute"
	case count[lacks] > 0:
		f.Found, f.Do = "those who are said to have it, and are reached, do not have it", "ask whoever has it to add it again"
	case count[unproven] > 0 && count[unreached] == 0:
		f.Found, f.Do = "no peer that is reached proves the ticket", "see that its issuer is online and still shares it: p2pnode shares ls, there"
	case count[unreached] > 0:
		f.Found, f.Do = fmt.Sprintf("it cannot be fetched now: peers that have it: %d, and none is reached", count[unreached]), why.Remedy()
	case s.err != nil:
		f.Found, f.Do = "nobody can be asked who has it", "join a network: p2pnode peers connect MULTIADDR"
	default:
		f.Found, f.Do = "nobody has it who could be asked", "see that whoever has it is online, and in the same network"
	}
	return f
}
