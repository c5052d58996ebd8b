package replica

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// pullsMax is how many pulls are under way, each with up to a section in memory.
	pullsMax = 4
	// landmarksMax is how many commits a pull names at first.
	landmarksMax = 256
)

// pull fetches missing commits from a peer and returns how many it applied. A fault of the peer
// ends the pull; commits applied until then stay.
func (d *Doc) pull(ctx context.Context, from peer.ID) (applied int, err error) {
	return d.pullAs(ctx, nil, from)
}

// pullAs is pull with a signer: see request.
func (d *Doc) pullAs(ctx context.Context, signer ed25519.PrivateKey, from peer.ID) (applied int, err error) {
	err = d.heed(ctx, from, func(ctx context.Context) error {
		end, err := d.pullers.begin(ctx, from)
		if err != nil {
			return err
		}
		defer end()
		return redial.Across(ctx, d.replica.o.Host, from, func() error {
			return d.replica.withSlot(ctx, func() error { n, err := d.pullAll(ctx, signer, from); applied += n; return err })
		})
	})
	if err != nil {
		err = fmt.Errorf("pull %s from %s: %w", d.id, from, err)
	}
	return applied, err
}

// pullers admits one pull of a document from each peer at a time. A second one would fetch the same commits again.
type pullers struct {
	mu      sync.Mutex
	running map[peer.ID]chan struct{} // closed when the pull has ended
}

// begin waits for the turn of a pull from p.
func (s *pullers) begin(ctx context.Context, p peer.ID) (end func(), err error) {
	for {
		ended, mine := s.take(p)
		if mine {
			return func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				delete(s.running, p)
				close(ended)
			}, nil
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (s *pullers) take(p peer.ID) (ended chan struct{}, mine bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ended := s.running[p]; ended != nil {
		return ended, false
	}
	if s.running == nil {
		s.running = make(map[peer.ID]chan struct{})
	}
	s.running[p] = make(chan struct{})
	return s.running[p], true
}

func (d *Doc) pullAll(ctx context.Context, signer ed25519.PrivateKey, from peer.ID) (applied int, err error) {
	r := d.replica
	if err := d.replica.keeper.Charge(handle{d}, from, 0); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, stream.Timeout+stream.IdleTimeout) // the stream times out first
	defer cancel()
	request, err := ask(ctx, d, func(s *state) wire.Request {
		return wire.Request{Kind: wire.Pull, Commits: uint64(s.core.Recent()), Have: s.landmarks()}
	})
	if err != nil {
		return 0, err
	}
	known := d.private || d.proven.has(from)
	if len(request.Have) > 0 {
		if known, err = d.authenticate(ctx, from); err != nil {
			return 0, err
		}
	}
	if !known {
		request = wire.Request{Kind: wire.Pull} // names no commit, so the answer is the whole document
	}
	st, status, err := d.request(ctx, signer, from, request)
	if err == nil && status == wire.Unclear && known {
		st.Release()
		st, status, err = d.requestAfterSurvey(ctx, signer, from, request.Have)
	}
	if err != nil {
		return 0, err
	}
	defer st.Release()
	if status != wire.OK {
		return 0, &StatusError{from, status}
	}
	r.counts.pulled.Add(1)
	applied, err = d.unpack(ctx, signer, from, st)
	if known || applied > 0 { // any stranger can answer OK
		d.acquaint(ctx, from)
		if err == nil {
			d.supplied.Add(1)
		}
	}
	r.counts.bytes.Add(st.BytesRead)
	return applied, err
}

// requestAfterSurvey finds out which commits both sides have, and then requests the rest. If the
// survey is inconclusive it falls back on the landmarks.
func (d *Doc) requestAfterSurvey(ctx context.Context, signer ed25519.PrivateKey, from peer.ID, landmarks []commit.ID) (*stream.Stream, wire.Status, error) {
	have, err := d.survey(ctx, signer, from)
	if err != nil {
		return nil, 0, fmt.Errorf("reconcile commits: %w", err)
	}
	if have == nil {
		have = landmarks
	}
	return d.request(ctx, signer, from, wire.Request{Kind: wire.Pull, Have: have})
}
