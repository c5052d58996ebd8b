package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
)

// GetCachedValue is LookupName for a routing key, "/ipns/" and the binary name. A gateway asks it in place of GetValue.
func (n *Node) GetCachedValue(ctx context.Context, key string) ([]byte, error) {
	raw, ok := strings.CutPrefix(key, "/ipns/")
	if !ok {
		return nil, fmt.Errorf("look up %.80q: %w", key, ErrNameInvalid)
	}
	r, err := n.LookupName(ctx, peer.ID(raw).String(), ResolveOptions{})
	return r.Data, err
}
