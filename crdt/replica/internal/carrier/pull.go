package carrier

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/candidate"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// Pull fetches missing commits from a peer and returns how many it applied. A fault of the peer
// ends the pull; commits applied until then stay.
func (d *Doc) Pull(ctx context.Context, from peer.ID) (applied int, err error) {
	return Source{doc: d, from: from}.Pull(ctx)
}

// A Source is a peer from which a document is pulled.
type Source struct {
	doc    *Doc
	from   peer.ID
	signer ed25519.PrivateKey // see Doc.Request
}

// Pull implements Doc.Pull, for any signer.
func (x Source) Pull(ctx context.Context) (applied int, err error) {
	err = x.doc.stored.GuardPeer(ctx, x.from, func(ctx context.Context) error {
		end, err := x.doc.pullers.begin(ctx, x.from)
		if err != nil {
			return err
		}
		defer end()
		return redial.Across(ctx, x.doc.station.Host, x.from, func() error {
			return x.doc.station.WithSlot(ctx, func() error { n, err := x.pullAll(ctx); applied += n; return err })
		})
	})
	if err != nil {
		err = fmt.Errorf("pull %s from %s: %w", x.doc.stored.ID(), x.from, err)
	}
	x.notePull(ctx, err)
	return applied, err
}

// PullToEnd pulls again for as long as a pull runs out of time while commits arrive. It reports whether any have.
func (x Source) PullToEnd(ctx context.Context) (moved bool, _ error) {
	for {
		began := time.Now()
		applied, err := x.Pull(ctx)
		moved = moved || applied > 0
		if err == nil || applied == 0 || time.Since(began) < stream.Timeout {
			return moved, err
		}
	}
}

// pullers admits one pull of a document from each peer at a time. A second one would fetch the same commits again.
type pullers struct {
	mu      sync.Mutex
	running map[peer.ID]chan struct{} // closed when the pull has ended
}

// begin waits until no other pull from p is running. The caller must call end afterwards.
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
		if !notify.Wait(ctx, ended) {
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

func (x Source) pullAll(ctx context.Context) (applied int, err error) {
	if err := x.doc.stored.Charge(x.from, 0); err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, stream.Timeout+stream.IdleTimeout) // the stream times out first
	defer cancel()

	// The request names some local commits, from which the peer infers the missing ones. They may be shown only to a
	// peer that has proven to know the document.
	request, err := stored.Query(ctx, x.doc.stored, func(s *stored.State) wire.Request {
		return wire.Request{Kind: wire.Pull, Commits: uint64(s.Core.Recent()), Have: s.Landmarks()}
	})
	if err != nil {
		return 0, err
	}
	known := x.doc.syncer.Trusts(x.from)
	if len(request.Have) > 0 {
		if known, err = x.doc.syncer.Authenticate(ctx, x.from); err != nil {
			return 0, err
		}
	}
	if !known {
		request = wire.Request{Kind: wire.Pull} // names no commit, so the answer is the whole document
	}

	// The peer answers Unclear if those are too few to tell. Set reconciliation then finds the common commits.
	st, status, err := x.doc.Request(ctx, x.signer, x.from, request)
	if err == nil && status == wire.Unclear && known {
		st.Release()
		st, status, err = x.requestAfterSurvey(ctx, request.Have)
	}
	if err != nil {
		return 0, err
	}
	defer st.Release()
	if status != wire.OK {
		return 0, x.doc.station.Refusal(x.from, status)
	}

	x.doc.set.Counts.Pulled.Add(1)
	applied, err = x.unpack(ctx, st)
	if known || applied > 0 { // any stranger can answer OK
		x.doc.RecordPeer(ctx, x.from)
		if err == nil {
			x.doc.completePulls.Add(1)
		}
	}
	x.doc.set.Counts.Bytes.Add(st.BytesRead)
	return applied, err
}

// requestAfterSurvey finds the common commits by set reconciliation, and then requests the rest. If the survey is
// inconclusive it falls back on the landmarks.
func (x Source) requestAfterSurvey(ctx context.Context, landmarks []commit.ID) (*stream.Stream, wire.Status, error) {
	have, err := x.survey(ctx)
	if err != nil {
		return nil, 0, fmt.Errorf("reconcile commits: %w", err)
	}
	if have == nil {
		have = landmarks
	}
	return x.doc.Request(ctx, x.signer, x.from, wire.Request{Kind: wire.Pull, Have: have})
}

// unpack applies a peer's bundle section by section, and returns the number of commits applied.
func (x Source) unpack(ctx context.Context, r io.Reader) (applied int, err error) {
	bundle := wire.NewBundleReader(r)
	defer bundle.Close()
	u := unpacker{Source: x}
	for {
		section, err := bundle.Next()
		if err != nil {
			err = u.end(ctx, err)
			if err == nil && u.refused == nil && x.doc.pulled != nil {
				x.doc.pulled(x.from)
			}
			return u.applied, err
		}
		if err := u.take(ctx, section); err != nil {
			return u.applied, err
		}
	}
}

// An unpacker applies the sections of one bundle.
type unpacker struct {
	Source
	unproven *candidate.Candidate // a base that takes the next sections until they prove it, or nil
	applied  int                  // commits

	// These concern private documents.
	whole    bool  // the bundle is the peer's whole history, so the peer lacks the local horizon
	stranded bool  // a head needs history that was compacted here
	refused  error // why the proven candidate has not been absorbed yet
}

func (u *unpacker) take(ctx context.Context, s wire.Section) (err error) {
	switch {
	case s.Base != nil:
		u.unproven, err = candidate.FromBase(ctx, u.doc.stored, u.from, *s.Base)
		u.whole = u.unproven != nil
		return err
	case u.unproven != nil:
		return u.prove(ctx, s)
	default:
		return u.apply(ctx, s)
	}
}

// prove applies a section to the unproven base.
func (u *unpacker) prove(ctx context.Context, s wire.Section) error {
	b := u.unproven
	b.Size += packer.SizeOf(s)
	if b.Size > wire.SectionSizeMax { // not the peer's fault: writers may have agreed late
		return fmt.Errorf("base is still unproven after %d bytes: %w", b.Size, wire.ErrLimit)
	}
	b.Blocks.Keep(s.Blocks...)
	report, err := b.Core.Apply(s.Blocks, s.Heads)
	if err != nil {
		return err
	}
	if rejected := stored.Invalid(report); len(rejected) > 0 {
		return u.blame(fault.DocInvalid, rejected[0].Err)
	}
	b.Signed = append(b.Signed, s.Heads...)
	b.Applied = append(b.Applied, report.Applied...)
	if !b.Core.Proven() {
		return nil
	}
	n, err := candidate.Absorb(ctx, u.doc.stored, u.from, b)
	u.applied += n
	if errors.Is(err, candidate.ErrDiverged) {
		u.refused = err // a later amendment may settle the difference
		return nil
	}
	u.unproven, u.refused = nil, nil
	return err
}

// apply applies a section to the document. It must hold all missing ancestors of its heads, or a
// peer could send sections for ever without progress.
func (u *unpacker) apply(ctx context.Context, s wire.Section) error {
	if len(s.Heads) == 0 {
		return u.blame(fault.DocMalformed, fmt.Errorf("section without heads: %w", wire.ErrMalformed))
	}
	report, err := u.doc.stored.Receive(ctx, u.from, s.Blocks, s.Heads)
	u.applied += len(report.Applied)
	switch {
	case err != nil:
		return err
	case len(report.Rejected) > 0:
		return report.Rejected[0].Err
	}
	u.whole = u.whole || slices.ContainsFunc(s.Blocks, func(b block.Block) bool { return b.Cid() == u.doc.stored.ID().Cid() })
	incomplete, err := stored.Query(ctx, u.doc.stored, func(st *stored.State) bool {
		if u.doc.stored.Private() && st.Core.Compacted() && stored.Lacks(st.Core, s.Heads) { // version 1 excludes such a head
			u.stranded = true
		}
		if _, ok := st.Core.Horizon(); ok {
			return false // an honest peer's heads may precede it, or be excluded by it
		}
		return stored.Lacks(st.Core, s.Heads)
	})
	if incomplete {
		return u.blame(fault.DocIncomplete, fmt.Errorf("heads without their ancestors: %w", wire.ErrMalformed))
	}
	return err
}

// end returns the outcome of a bundle whose reader stopped with err.
func (u *unpacker) end(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, io.EOF) && u.refused != nil:
		u.doc.set.Log.Warn("merge document", "doc", u.doc.stored.ID(), "peer", u.from, "err", u.refused)
		return nil
	case errors.Is(err, io.EOF) && u.stranded && !u.whole:
		n, err := u.refetch(ctx)
		u.applied += n
		return err
	case errors.Is(err, io.EOF) && u.unproven != nil:
		return u.blame(fault.DocIncomplete, fmt.Errorf("no commit proves the base: %w", wire.ErrMalformed))
	case errors.Is(err, io.EOF):
		return nil
	case errors.Is(err, wire.ErrMalformed), errors.Is(err, wire.ErrLimit):
		return u.blame(fault.DocMalformed, err)
	}
	return err
}

// blame reports a fault of the peer and returns err.
func (u *unpacker) blame(f fault.Kind, err error) error {
	u.doc.set.OnFault(u.from, f)
	return err
}

// Fetch remembers a peer, such as a ticket's issuer, pulls the document from it, and waits for the first commit. For
// signer, see Doc.Request.
func (d *Doc) Fetch(ctx context.Context, signer ed25519.PrivateKey, from peer.AddrInfo) error {
	d.proven.Add(from.ID)
	if err := d.syncer.Remember(ctx, from); err != nil {
		return fmt.Errorf("join document %s: %w", d.stored.ID(), err)
	}
	x := Source{doc: d, from: from.ID, signer: signer}
	pull := func() (bool, error) { return x.PullToEnd(ctx) }
	if err := retry.Do(ctx, stream.Timeout, station.IsBusy, func() error { return d.WithReconnect(ctx, from, pull) }); err != nil {
		return err
	}
	return d.stored.AwaitFirstCommit(ctx)
}
