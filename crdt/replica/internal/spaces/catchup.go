package spaces

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/catchup"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

// roundsMax limits the rounds in which members are asked, whose answers may name further ones.
const roundsMax = 4

// Depth says how hard a catch-up looks for commits.
type Depth int

const (
	// ReportedOnly takes the versions that connected members report, and the documents that are missing here.
	ReportedOnly Depth = iota
	// UnreportedToo also asks for the others, since a member reports no copy that has yet to name this device.
	UnreportedToo
	// AbsentToo also dials the members that are not connected, and waits for one whose connection turns out dead.
	AbsentToo
)

// CatchUp connects package catchup to the replica. A root is a document with members of its own: a single one, or an index.
type CatchUp struct {
	*catchup.CatchUp
	spaces *Set
	depth  Depth
	signer ed25519.PrivateKey // see carrier.Doc.Request
	// Leaving, unless nil, returns the members of a root that are about to lose their roles. The writers that stay are then
	// left out, since they repeat whatever the revocation voids.
	Leaving func(*crdt.Doc) roster.List

	members map[commit.Author]*reporter
	rootOf  map[commit.ID]*Doc // of each wanted document
}

// NewCatchUp returns a catch-up.
func (x *Set) NewCatchUp(how Depth) *CatchUp {
	return &CatchUp{
		CatchUp: catchup.New(), spaces: x, depth: how,
		members: make(map[commit.Author]*reporter), rootOf: make(map[commit.ID]*Doc),
	}
}

// FetchRoots asks the members of some roots for their versions, and fetches those of the roots. That may show further
// members, so it takes several rounds.
func (c *CatchUp) FetchRoots(ctx context.Context, roots ...*Doc) error {
	for range roundsMax {
		var unasked []catchup.Member
		for _, d := range roots {
			c.rootOf[d.id] = d
			unasked = append(unasked, c.addMembers(ctx, d)...)
		}
		c.Ask(ctx, unasked)
		if err := c.Fetch(ctx, slices.Collect(maps.Keys(c.rootOf))); err != nil || len(unasked) == 0 {
			return err
		}
	}
	return nil
}

// addMembers notes the members of a root, and returns the new ones.
func (c *CatchUp) addMembers(ctx context.Context, root *Doc) (added []catchup.Member) {
	var members, leaving roster.List
	_ = root.stored.Use(ctx, func(s *stored.State) error { // the change that follows gets the same error
		members = roster.Of(s.Core)
		if c.Leaving != nil {
			leaving = c.Leaving(s.Core)
		}
		return nil
	})

	for _, m := range members {
		device := m.Card.Device
		repeats := c.Leaving != nil && m.Role >= commit.Write && !leaving.Has(device)
		if device == c.spaces.set.Author || m.Role == commit.Recovery || repeats {
			continue
		}
		if c.members[device] == nil {
			c.members[device] = &reporter{of: c, device: device, peer: roster.Peer(device)}
			added = append(added, c.members[device])
		}
		if leaving.Has(device) {
			c.members[device].leaves = true
		}
	}
	return added
}

// FetchDocs fetches the documents of a workspace after its index, and returns those that have not arrived.
func (c *CatchUp) FetchDocs(ctx context.Context, w *Workspace) (unfetched []WorkspaceDoc, _ error) {
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}
	ids := w.allIDs(ctx, l)
	for _, id := range ids {
		c.rootOf[id] = w.index
	}

	err = c.Fetch(ctx, ids)
	for _, id := range ids {
		if c.Lacks(id) {
			unfetched = append(unfetched, entryOf(l, id))
		}
	}
	return unfetched, err
}

// reporter implements catchup.Member.
type reporter struct {
	of     *CatchUp
	device commit.Author
	peer   peer.ID
	leaves bool

	report   meshsync.Report
	reported bool
	relayed  bool // the last dial has reached it only through a limited relay, so it is online but can send nothing
}

func (m *reporter) Leaves() bool { return m.leaves }

func (m *reporter) isConnected() bool {
	return m.of.spaces.station.Online() && redial.Connected(m.of.spaces.station.Host, m.peer)
}

func (m *reporter) Dial(ctx context.Context) (restored bool) {
	if !m.of.spaces.station.Online() {
		return false
	}
	wasLost := !m.isConnected()
	err := m.of.spaces.mesh.Search(ctx, m.device, peer.AddrInfo{ID: m.peer})
	m.relayed = errors.Is(err, dialerr.ErrNoHole) // the connection shows any other outcome
	return wasLost && m.isConnected()
}

func (m *reporter) KeepAlive(ctx context.Context) { m.of.spaces.mesh.KeepAlive(ctx, m.device) }

func (m *reporter) Ask(ctx context.Context) (online bool) {
	dialled := time.Now()
	if m.of.depth == AbsentToo {
		m.Dial(ctx)
	}
	if !m.isConnected() {
		hasAnswered := ctx.Err() != nil && time.Since(dialled) > meshsync.SilenceMax // no other search lasts that long
		return hasAnswered || m.relayed
	}

	began := time.Now()
	request := func() (err error) {
		m.report, err = m.of.spaces.mesh.RequestReport(ctx, m.device)
		return err
	}
	err := retry.Do(ctx, retry.PauseMax, station.IsBusy, func() error { return redial.Across(ctx, m.of.spaces.station.Host, m.peer, request) })
	m.reported = err == nil

	switch {
	case err == nil, station.IsBusy(err), ctx.Err() != nil:
		return true
	case m.isConnected():
		return !catchup.IsRefusal(err)
	case m.of.depth < AbsentToo:
		return false
	}

	// The connection has just ended. Only a prompt refusal shows that the member is gone, and not behind a full queue.
	if time.Since(began) < silence.QuietTime {
		m.Dial(ctx)
	}
	return m.isConnected() || m.relayed || time.Since(began) >= silence.QuietTime
}

// hasGoneOffline reports whether the member has turned its sync off since its report. A pull is also reset for other
// reasons, so only the refusal of another report shows that.
func (m *reporter) hasGoneOffline(ctx context.Context, failure error) bool {
	if !catchup.IsRefusal(failure) || !m.isConnected() {
		return false
	}
	_, err := m.of.spaces.mesh.RequestReport(ctx, m.device)
	return catchup.IsRefusal(err) && m.isConnected()
}

func (m *reporter) Differs(doc commit.ID) (version wire.Digest, differs bool) {
	c := m.of
	root := c.rootOf[doc]
	version, same := c.spaces.mesh.Reported(m.report, doc)
	switch {
	case !root.mesh.Circle().Has(m.device):
		return version, false
	case root.space.Load().isArriving(doc): // only a pull ends that, even of the same version
		return version, true
	case same:
		return version, false
	case version != wire.Digest{}, !m.reported, doc == root.id:
		return version, true
	case c.depth >= UnreportedToo && !m.hasLeft(root):
		return version, true
	}
	d := root.space.Load().doc(doc)
	return version, d == nil || !d.isWhole()
}

// hasLeft reports whether the member has asked to leave a workspace, and has forgotten it. It has delivered its work then.
func (m *reporter) hasLeft(root *Doc) bool {
	w := root.Indexed()
	index, _ := m.of.spaces.mesh.Reported(m.report, root.id)
	return w != nil && index == wire.Digest{} && m.of.signer == nil && w.Team().HasAsked(m.device)
}

func (m *reporter) Pull(ctx context.Context, doc commit.ID) (moved bool, err error) {
	began := time.Now()
	moved, err = m.pull(meshsync.NoDial(ctx), doc)
	if err == nil {
		return moved, nil
	}

	// On a slow line a pull can time out behind the bytes of others. The member is sending then, not failing.
	m.of.spaces.set.Log.Debug("catch up", "doc", doc, "peer", m.peer, "err", err)
	moved = moved || netpath.HeardSince(m.of.spaces.station.Host, m.peer, began.Add(stream.IdleTimeout/2))

	version, _ := m.of.spaces.mesh.Reported(m.report, doc)
	hasNone := station.IsDenied(err) && version == wire.Digest{}
	switch {
	case hasNone, errors.Is(err, ErrForeign):
		return moved, nil
	case station.IsDenied(err), catchup.IsFinal(err), errors.Is(err, ErrStaleBase), m.hasGoneOffline(ctx, err):
		return moved, fmt.Errorf("%w: %w", catchup.ErrFinal, err)
	}
	return moved, err
}

func (m *reporter) pull(ctx context.Context, doc commit.ID) (moved bool, _ error) {
	c := m.of
	if !c.spaces.station.Online() {
		return false, netswitch.ErrOffline
	}
	root := c.rootOf[doc]
	if doc == root.id {
		return root.carrier.From(m.peer, c.signer).PullToEnd(ctx)
	}

	w := &Workspace{index: root, space: root.space.Load()}
	d := w.local(ctx, doc)
	if d != nil && !d.IsArriving() {
		return m.pullPage(ctx, d)
	}

	// A member that reports a version and offers none has only a part, which may hold work all the same.
	refusal := membersync.CheckOffer(ctx, c.spaces.station, m.peer, doc, c.signer)
	version, _ := c.spaces.mesh.Reported(m.report, doc)
	hasPart := station.IsDenied(refusal) && version != wire.Digest{}
	if refusal != nil && !hasPart {
		return false, refusal
	}

	var err error
	if d == nil {
		err = w.fetchFrom(ctx, m.peer, doc, c.signer)
	} else {
		moved, err = m.pullPage(ctx, d)
	}
	if err != nil || hasPart {
		return moved, err
	}
	return moved, w.space.doc(doc).SetArrived(ctx)
}

func (m *reporter) pullPage(ctx context.Context, d *Doc) (moved bool, _ error) {
	if !d.mesh.IsMember(m.peer) { // the index names it, and this copy is older
		d.carrier.Proven().Add(m.peer)
	}
	return d.carrier.From(m.peer, m.of.signer).PullToEnd(ctx)
}
