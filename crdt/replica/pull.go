package replica

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// landmarksMax is how many commits the first request of a pull names.
	landmarksMax = 256
)

// pull fetches missing commits from a peer and returns how many it applied. A fault of the peer
// ends the pull; commits applied until then stay.
func (d *Doc) pull(ctx context.Context, from peer.ID) (applied int, err error) {
	return d.pullAs(ctx, nil, from)
}

// pullAs is pull with a signer: see Doc.request.
func (d *Doc) pullAs(ctx context.Context, signer ed25519.PrivateKey, from peer.ID) (applied int, err error) {
	err = d.guardPeer(ctx, from, func(ctx context.Context) error {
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

func (d *Doc) pullAll(ctx context.Context, signer ed25519.PrivateKey, from peer.ID) (applied int, err error) {
	r := d.replica
	if err := d.replica.keeperServer.Charge(handle{d}, from, 0); err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, stream.Timeout+stream.IdleTimeout) // the stream times out first
	defer cancel()

	// The request names some local commits, from which the peer infers the missing ones. They may be shown only to a
	// peer that has proven to know the document.
	request, err := query(ctx, d, func(s *state) wire.Request {
		return wire.Request{Kind: wire.Pull, Commits: uint64(s.core.Recent()), Have: s.landmarks()}
	})
	if err != nil {
		return 0, err
	}
	known := d.private || d.proven.Has(from)
	if len(request.Have) > 0 {
		if known, err = d.syncer.Authenticate(ctx, from); err != nil {
			return 0, err
		}
	}
	if !known {
		request = wire.Request{Kind: wire.Pull} // names no commit, so the answer is the whole document
	}

	// The peer answers Unclear if those are too few to tell. Set reconciliation then finds the common commits.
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

	r.counts.Pulled.Add(1)
	applied, err = d.unpack(ctx, signer, from, st)
	if known || applied > 0 { // any stranger can answer OK
		d.recordPeer(ctx, from)
		if err == nil {
			d.completePulls.Add(1)
		}
	}
	r.counts.Bytes.Add(st.BytesRead)
	return applied, err
}

// requestAfterSurvey finds the common commits by set reconciliation, and then requests the rest. If the survey is
// inconclusive it falls back on the landmarks.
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

// unpack applies a peer's bundle section by section, and returns the number of commits applied.
func (d *Doc) unpack(ctx context.Context, signer ed25519.PrivateKey, from peer.ID, r io.Reader) (applied int, err error) {
	bundle := wire.NewBundleReader(r)
	defer bundle.Close()
	u := unpacker{doc: d, signer: signer, from: from}
	for {
		section, err := bundle.Next()
		if err != nil {
			err = u.end(ctx, err)
			return u.applied, err
		}
		if err := u.take(ctx, section); err != nil {
			return u.applied, err
		}
	}
}

// An unpacker applies the sections of one bundle.
type unpacker struct {
	doc      *Doc
	signer   ed25519.PrivateKey // see Doc.request
	from     peer.ID
	unproven *candidate // a base that takes the next sections until they prove it, or nil
	applied  int        // commits

	// These concern private documents.
	whole    bool  // the bundle is the peer's whole history, so the peer lacks the local horizon
	stranded bool  // a head needs history that was compacted here
	refused  error // why the proven candidate has not been absorbed yet
}

func (u *unpacker) take(ctx context.Context, s wire.Section) (err error) {
	switch {
	case s.Base != nil:
		u.unproven, err = u.doc.newCandidate(ctx, u.from, *s.Base)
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
	b.size += packer.SizeOf(s)
	if b.size > wire.SectionSizeMax { // not the peer's fault: writers may have agreed late
		return fmt.Errorf("base is still unproven after %d bytes: %w", b.size, wire.ErrLimit)
	}
	b.blocks.keep(s.Blocks...)
	report, err := b.core.Apply(s.Blocks, s.Heads)
	if err != nil {
		return err
	}
	if rejected := invalid(report); len(rejected) > 0 {
		return u.blame(fault.DocInvalid, rejected[0].Err)
	}
	b.signed = append(b.signed, s.Heads...)
	b.applied = append(b.applied, report.Applied...)
	if !b.core.Proven() {
		return nil
	}
	n, err := u.doc.absorb(ctx, u.from, b)
	u.applied += n
	if errors.Is(err, errDiverged) {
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
	report, err := u.doc.receive(ctx, u.from, s.Blocks, s.Heads)
	u.applied += len(report.Applied)
	switch {
	case err != nil:
		return err
	case len(report.Rejected) > 0:
		return report.Rejected[0].Err
	}
	u.whole = u.whole || slices.ContainsFunc(s.Blocks, func(b block.Block) bool { return b.Cid() == u.doc.id.Cid() })
	incomplete, err := query(ctx, u.doc, func(st *state) bool {
		if u.doc.private && st.core.Compacted() && lacks(st.core, s.Heads) {
			u.stranded = true
		}
		if _, ok := st.core.Horizon(); ok {
			return false // an honest peer's heads may precede it, or be excluded by it
		}
		return lacks(st.core, s.Heads)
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
		u.doc.replica.log.Warn("merge document", "doc", u.doc.id, "peer", u.from, "err", u.refused)
		return nil
	case errors.Is(err, io.EOF) && u.stranded && !u.whole:
		n, err := u.doc.refetch(ctx, u.signer, u.from)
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
	u.doc.replica.o.OnFault(u.from, f)
	return err
}
