package control

import (
	"context"
	"net/url"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node"
)

// Peering lists the peers that a daemon keeps connected.
type Peering struct {
	Peers []node.PeeringInfo `json:"peers"`
}

// Peering returns the peers that the daemon keeps connected.
func (c *Client) Peering(ctx context.Context) (Peering, error) {
	return get[Peering](ctx, c, "peering", nil)
}

// AddPeering calls [node.Node.AddPeering], which lasts until the daemon stops, and returns the new list.
func (c *Client) AddPeering(ctx context.Context, addrs []string) (Peering, error) {
	return post[Peering](ctx, c, "peering/add", url.Values{"addr": {strings.Join(addrs, ",")}})
}

// RemovePeering stops keeping a peer connected, given by ID or multiaddr, and returns the new list.
func (c *Client) RemovePeering(ctx context.Context, peer string) (Peering, error) {
	return post[Peering](ctx, c, "peering/rm", url.Values{"peer": {peer}})
}

func (s *server) peering(context.Context, *request) (any, error) {
	return Peering{Peers: append([]node.PeeringInfo{}, s.node.Peering()...)}, nil
}

func (s *server) addPeering(ctx context.Context, r *request) (any, error) {
	addrs := strings.Join(r.query["addr"], ",")
	if err := s.node.AddPeering(strings.Split(addrs, ",")); err != nil {
		return nil, err
	}
	return s.peering(ctx, r)
}

func (s *server) removePeering(ctx context.Context, r *request, id peer.ID) (any, error) {
	if err := s.node.RemovePeering(id); err != nil {
		return nil, err
	}
	return s.peering(ctx, r)
}
