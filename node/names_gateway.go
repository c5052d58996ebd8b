package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
)

// GetCachedValue returns the latest valid IPNS record under a routing key, "/ipns/" and the binary name. Unlike
// GetValue it uses the cache of names, so a gateway prefers it.
func (n *Node) GetCachedValue(ctx context.Context, key string) ([]byte, error) {
	raw, ok := strings.CutPrefix(key, "/ipns/")
	if !ok {
		return nil, fmt.Errorf("look up %.80q: %w", key, ErrNameInvalid)
	}
	r, err := adapterAPI{n}.LookupName(ctx, peer.ID(raw).String(), ResolveOptions{})
	return r.Data, err
}
