package attach

import (
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// protocolID is a greeting, by which a member announces that it fetches an attachment.
//
//	request: root (36 bytes)
//	answer:  0, once the responder has decided
//
// The responder then serves the attachment's blocks, if its own replica shows the peer's ID as a member. A member that
// has not greeted is not served: its request may be a stranger's, passed on by its gateway. The answer is constant, so
// a stranger learns nothing from it. The exchange decides without I/O; the greeting is where a document may be loaded.
const protocolID = "/p2pnode/attachment/1"

const (
	// greetTime is how long a peer may take for its part of a greeting.
	greetTime = 15 * time.Second
	// greetingsMax is how many greetings one search sends at a time.
	greetingsMax = 16
	// answersPerPeerMax is how many greetings of one peer are answered at a time.
	answersPerPeerMax = 32
)

// A grant admits a connected peer to an attachment. Only a member gets one, and only for a listed attachment, so the
// listings bound their number.
type grant struct {
	doc  commit.ID // of which the peer is a member
	flow flow
}

// flow is a set of directions in which blocks may go.
type flow uint8

const (
	inbound  flow = 1 << iota // this node has greeted the peer, and may ask it
	outbound                  // the peer has greeted this node, and is served
)

// Serve answers greetings, and lets sessions use the network, until stop is called.
func (s *Set) Serve(h host.Host, x *exchange.Exchange) (stop func()) {
	s.host, s.exchange = h, x
	gone := &network.NotifyBundle{DisconnectedF: func(_ network.Network, c network.Conn) { s.revokeIfGone(c.RemotePeer()) }}
	h.Network().Notify(gone)
	h.SetStreamHandler(protocolID, s.requests.Handler(h, s.respond))
	h.SetStreamHandler(copyProtocolID, s.requests.Handler(h, s.respond))
	return func() {
		h.RemoveStreamHandler(protocolID)
		h.RemoveStreamHandler(copyProtocolID)
		h.Network().StopNotify(gone)
	}
}

// Proof implements access.Prover: a member that has greeted this node has proven the attachment.
func (s *Set) Proof(p peer.ID, _ cid.Cid, label access.Label) access.Proof {
	if label.Origin != access.Attachment || s.flowOf(p, label.Scope)&outbound == 0 {
		return 0
	}
	return access.OfOrigin
}

func (s *Set) flowOf(p peer.ID, scope access.Scope) flow {
	if s.paused() {
		return 0
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.grants[p][scope].flow
}

func (s *Set) connected(p peer.ID) bool {
	return s.host.Network().Connectedness(p) != network.NotConnected
}

// members returns the peers that may have the attachments of the documents: all other devices, keepers included.
func (s *Set) members(ctx context.Context, docs ...*replica.Doc) map[peer.ID]commit.ID {
	found := make(map[peer.ID]commit.ID)
	for _, d := range docs {
		devices, _ := d.Devices(ctx) // a document that cannot be loaded admits no peer
		for _, device := range devices {
			if p, err := peerOf(device.Card.Device); err == nil && p != s.host.ID() && !d.Shuns(device.Card.Device) {
				found[p] = d.ID()
			}
		}
	}
	return found
}

func peerOf(a commit.Author) (peer.ID, error) {
	key, err := crypto.UnmarshalEd25519PublicKey(ed25519.PublicKey(a[:]))
	if err != nil {
		return "", err
	}
	return peer.IDFromPublicKey(key)
}

// admit grants an attachment to those of the peers that are members, and returns them.
func (s *Set) admit(ctx context.Context, root cid.Cid, peers map[peer.ID]flow) (admitted []peer.ID) {
	for current := false; !current && ctx.Err() == nil; {
		s.mu.RLock()
		epoch := s.epoch
		s.mu.RUnlock()
		admitted, current = s.grant(epoch, root, peers, s.members(ctx, s.docsOf(root)...))
	}
	for _, p := range admitted {
		s.revokeIfGone(p)
		s.exchange.Reconsider(p)
	}
	return admitted
}

// grant does nothing if the members may have changed since epoch.
func (s *Set) grant(epoch uint64, root cid.Cid, peers map[peer.ID]flow, members map[peer.ID]commit.ID) (admitted []peer.ID, current bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch != s.epoch && len(members) > 0 {
		return nil, false
	}
	scope := access.AttachmentScope(root)
	for p, f := range peers {
		doc, ok := members[p]
		if !ok {
			continue
		}
		if s.grants[p] == nil {
			s.grants[p] = make(map[access.Scope]grant)
		}
		if before := s.grants[p][scope].flow; before == inbound && f == outbound {
			s.wakeSessions() // the peer may have lacked the commit when it was greeted, so sessions greet it again
		} else {
			f |= before
		}
		s.grants[p][scope] = grant{doc, f}
		admitted = append(admitted, p)
	}
	return admitted, true
}

// suspend ends the grants by a document at once, and renews in the background those that still hold. mu is held.
func (s *Set) suspend(doc commit.ID) {
	s.epoch++
	ended := make(map[access.Scope]map[peer.ID]flow)
	for p, grants := range s.grants {
		for scope, g := range grants {
			if g.doc != doc {
				continue
			}
			delete(grants, scope)
			if ended[scope] == nil {
				ended[scope] = make(map[peer.ID]flow)
			}
			ended[scope][p] = g.flow
		}
	}
	if len(ended) == 0 {
		return
	}
	s.spawn(context.Background(), func(ctx context.Context) {
		defer s.exchange.Reconsider()
		for scope, peers := range ended {
			s.admit(ctx, s.rootOf(scope), peers)
		}
	})
}

func (s *Set) revokeIfGone(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.grants[p] != nil && !s.connected(p) {
		delete(s.grants, p)
	}
}

// greet greets those of the peers that are members, and returns the ones that have answered.
func (s *Set) greet(ctx context.Context, root cid.Cid, peers ...peer.ID) []peer.ID {
	if s.paused() {
		return nil
	}
	members := s.members(ctx, s.docsOf(root)...)
	answered := make([]peer.ID, len(peers))
	var greetings errgroup.Group
	greetings.SetLimit(greetingsMax)
	for i, p := range peers {
		if _, ok := members[p]; !ok {
			continue
		}
		greetings.Go(func() error {
			if _, err := s.requests.Ask(ctx, s.host, p, protocolID, root.Bytes()); err != nil {
				s.o.Logger.Debug("cannot greet a member about an attachment", "peer", p, "err", err)
			} else if len(s.admit(ctx, root, map[peer.ID]flow{p: inbound})) > 0 {
				answered[i] = p
			}
			return nil
		})
	}
	_ = greetings.Wait() // none fails
	return slices.DeleteFunc(answered, func(p peer.ID) bool { return p == "" })
}

func (s *Set) respond(ctx context.Context, stream network.Stream, request []byte) []byte {
	ctx, cancel := context.WithTimeout(ctx, greetTime)
	defer cancel()
	p := stream.Conn().RemotePeer()
	var answer byte
	switch root, ok := commit.BlobRoot(request); {
	case !ok:
	case stream.Protocol() == protocolID:
		s.admit(ctx, root, map[peer.ID]flow{p: outbound})
	case s.hasCopyFor(ctx, p, root):
		answer = 1
	}
	return []byte{answer}
}
