package replica

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

const (
	// servesMax is how many requests are answered at once; others are told to come again.
	servesMax = 32
	// servesPeerMax is how many of them may be of one peer, which never needs more than pullsMax.
	servesPeerMax = 4
)

// handle answers a request, while Run runs.
func (r *Replica) handle(s network.Stream) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answer == nil {
		_ = s.Reset() // the peer may have before
		return
	}
	r.answer(func(ctx context.Context) { r.serve(ctx, s) })
}

func (r *Replica) serve(ctx context.Context, s network.Stream) {
	st := newStream(ctx, s)
	defer st.stop()
	defer s.Close()
	select {
	case r.serves <- struct{}{}:
		defer func() { <-r.serves }()
	default:
		r.reply(st, wire.Busy)
		return
	}
	from := s.Conn().RemotePeer()
	if !r.admit(from) {
		r.reply(st, wire.Busy)
		return
	}
	defer r.dismiss(from)
	data, err := io.ReadAll(io.LimitReader(st, wire.RequestSizeMax+1))
	if err != nil {
		st.abort()
		return
	}
	var req wire.Request
	if crash, err := shelter(func() (err error) { req, err = wire.DecodeRequest(data); return err }); err != nil || crash != nil {
		if !errors.Is(err, wire.ErrVersion) {
			r.o.Judge.Report(from, FaultMalformed)
		}
		st.abort()
		return
	}
	r.mu.Lock()
	d := r.topics[req.Topic]
	r.mu.Unlock()
	if d == nil || req.Proof != wire.Proof(d.id, from, s.Conn().LocalPeer()) {
		r.reply(st, wire.Unknown)
		return
	}
	r.counts.served.Add(1)
	err = d.heed(ctx, from, func(ctx context.Context) error {
		switch req.Kind {
		case wire.Redeem:
			return d.redeem(ctx, st, from, req.Secret)
		case wire.Survey:
			return d.answerSurvey(ctx, st, req.Ranges)
		}
		return d.send(ctx, st, from, req)
	})
	if err != nil {
		r.log.Info("answer about document", "doc", d.id, "peer", from, "err", err)
		st.abort()
	}
	d.acquaint(ctx, from)
}

// admit reports whether a peer may have one more request in progress. If so, the caller must call
// dismiss afterwards.
func (r *Replica) admit(p peer.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.served[p] == servesPeerMax {
		return false
	}
	r.served[p]++
	return true
}

func (r *Replica) dismiss(p peer.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.served[p]--; r.served[p] == 0 {
		delete(r.served, p)
	}
}

// reply answers with a status alone.
func (r *Replica) reply(st *stream, s wire.Status) {
	if _, err := st.Write([]byte{byte(s)}); err != nil {
		st.abort()
	}
}

// send answers a pull with the stored commits that the peer lacks. If the request names unknown
// commits, it also schedules a pull from that peer.
func (d *Doc) send(ctx context.Context, st *stream, to peer.ID, req wire.Request) error {
	ctx, cancel := context.WithDeadline(ctx, st.end)
	defer cancel()
	var t store.Tip
	var count uint64
	var missing []commit.ID
	var news bool
	var base *crdt.Base
	err := d.use(ctx, func(s *state) (err error) {
		t, count = s.tip, uint64(s.core.Recent())
		missing = s.core.Since(idsOf(t.Heads), req.Have)
		news = slices.ContainsFunc(req.Have, func(id commit.ID) bool { return !s.core.Has(id) })
		if s.core.Compacted() && !slices.ContainsFunc(req.Have, s.core.Has) {
			base = new(crdt.Base)
			*base, err = s.core.Origin()
		}
		return err
	})
	if err != nil {
		return err
	}
	if news && base == nil { // else what is not here is before the horizon
		d.call(call{from: to})
	}
	if base == nil && dark(req.Commits, count-min(count, uint64(len(missing))), len(missing)) {
		d.replica.reply(st, wire.Unclear)
		return nil
	}
	if _, err := st.Write([]byte{byte(wire.OK)}); err != nil {
		return err
	}
	p := packer{doc: d, bundle: wire.NewBundleWriter(st)}
	if base != nil {
		if err := p.bundle.Base(*base); err != nil {
			return err
		}
	}
	if err := p.pack(ctx, t, missing); err != nil {
		return err
	}
	return p.bundle.Close()
}
