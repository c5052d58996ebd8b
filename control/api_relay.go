package control

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node"
)

// Values of the parameter allow that are no list of peer IDs.
const (
	allowMembers = "members"
	allowNone    = "none"
)

// RelayStatus describes the relay service of a daemon.
type RelayStatus struct {
	node.RelayPolicy
	node.RelayStats
}

// Relay returns the policy and counters of the daemon's relay service.
func (c *Client) Relay(ctx context.Context) (RelayStatus, error) {
	return get[RelayStatus](ctx, c, "relay", nil)
}

// SetRelayPolicy replaces the relay's policy until the daemon stops, and returns the result.
func (c *Client) SetRelayPolicy(ctx context.Context, p node.RelayPolicy) (RelayStatus, error) {
	ids := stringsOf(p.Allow)
	switch {
	case p.Allow == nil:
		ids = []string{allowMembers}
	case len(ids) == 0:
		ids = []string{allowNone}
	}
	return post[RelayStatus](ctx, c, "relay", url.Values{
		"allow":              {strings.Join(ids, ",")},
		"bytes_per_sec":      {strconv.FormatInt(p.BytesPerSec, 10)},
		"peer_bytes_per_sec": {strconv.FormatInt(p.PeerBytesPerSec, 10)},
	})
}

func (s *server) relayStatus() (*RelayStatus, error) {
	policy, err := s.node.RelayPolicy()
	if err != nil {
		return nil, &Error{Code: CodeConfig, Message: node.ErrNotRelay.Error(), Hint: "restart the daemon as a relay: p2pnode daemon --relay", cause: err}
	}
	return &RelayStatus{policy, *s.node.Stats().Relay}, nil
}

func (s *server) relay(context.Context, *request) (any, error) {
	return s.relayStatus()
}

// setRelay changes the parts of the policy that the request names.
func (s *server) setRelay(_ context.Context, r *request) (any, error) {
	st, err := s.relayStatus()
	if err != nil {
		return nil, err
	}
	policy := node.RelayPolicy{
		Allow:           r.allowList("allow", st.Allow),
		BytesPerSec:     r.rate("bytes_per_sec", st.BytesPerSec),
		PeerBytesPerSec: r.rate("peer_bytes_per_sec", st.PeerBytesPerSec),
	}
	if r.err != nil {
		return nil, r.err
	}
	if err := s.node.SetRelayPolicy(policy); err != nil {
		return nil, err
	}
	return s.relayStatus()
}

func (p *params) allowList(name string, missing []peer.ID) []peer.ID {
	list := []peer.ID{}
	switch p.text(name) {
	case "":
		return missing
	case allowMembers:
		return nil
	case allowNone:
		return list
	}
	for text := range strings.SplitSeq(p.text(name), ",") {
		id, err := peer.Decode(text)
		if err != nil {
			p.fail(name, err)
		}
		list = append(list, id)
	}
	return list
}

func (p *params) rate(name string, missing int64) int64 {
	if p.text(name) == "" {
		return missing
	}
	v, err := strconv.ParseInt(p.text(name), 10, 64)
	if err != nil {
		p.fail(name, errors.New("use a number of bytes per second"))
	}
	return v
}
