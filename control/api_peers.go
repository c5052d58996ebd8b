package control

import (
	"cmp"
	"context"
	"net/url"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node"
)

// Peers lists the connected peers.
type Peers struct {
	Peers []node.PeerInfo `json:"peers"`
}

// Scores lists peer scores.
type Scores struct {
	Peers []node.PeerScore `json:"peers"`
}

// Peers returns the connected peers.
func (c *Client) Peers(ctx context.Context) (Peers, error) { return get[Peers](ctx, c, "peers", nil) }

// Connect connects to the peer at addr, a multiaddr with /p2p/ID.
func (c *Client) Connect(ctx context.Context, addr string) error {
	return c.command(ctx, "peers/connect", url.Values{"addr": {addr}})
}

// Scores returns the peer score of one peer, given by ID or multiaddr. If peer is empty, it returns all
// misbehaving, banned and allowed peers, lowest score first.
func (c *Client) Scores(ctx context.Context, peer string) (Scores, error) {
	return get[Scores](ctx, c, "peers/score", url.Values{"peer": {peer}})
}

// Ban bans a peer until Allow is called for it.
func (c *Client) Ban(ctx context.Context, peer string) error {
	return c.command(ctx, "peers/ban", url.Values{"peer": {peer}})
}

// Allow lifts a peer's ban and exempts it from automatic bans.
func (c *Client) Allow(ctx context.Context, peer string) error {
	return c.command(ctx, "peers/allow", url.Values{"peer": {peer}})
}

func (s *server) peers(context.Context, *request) (any, error) {
	return Peers{Peers: append([]node.PeerInfo{}, s.node.Peers()...)}, nil
}

func (s *server) connect(ctx context.Context, r *request) (any, error) {
	err := s.node.Connect(ctx, r.text("addr"))
	if err == nil || is(node.ErrAddress, node.ErrOffline, node.ErrBanned)(err) {
		return nil, err
	}
	// A failed dial joins the errors of all addresses. It gets one code, whatever classes those would match.
	return nil, &Error{Code: CodeGeneral, Message: err.Error(), Retryable: true, cause: err,
		Hint: cmp.Or(remedy(err), "the peer may be offline, behind a firewall, or in a network with a different name or key")}
}

// scores returns the score of one peer, or those of all misbehaving, banned and allowed peers.
func (s *server) scores(_ context.Context, r *request) (any, error) {
	if r.text("peer") == "" {
		return Scores{Peers: append([]node.PeerScore{}, s.node.PeerScores()...)}, nil
	}
	id := r.peer()
	if r.err != nil {
		return nil, r.err
	}
	return Scores{Peers: []node.PeerScore{s.node.PeerScore(id)}}, nil
}

func (s *server) ban(ctx context.Context, _ *request, id peer.ID) (any, error) {
	return nil, s.node.BanPeer(ctx, id)
}

func (s *server) allow(ctx context.Context, _ *request, id peer.ID) (any, error) {
	return nil, s.node.AllowPeer(ctx, id)
}
