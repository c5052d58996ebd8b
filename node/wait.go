package node

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/internal/redial"
)

// WithWait returns a context whose transfers survive the loss of their source. A fetch, a pin or the Join of a
// document that has begun then redials, reports the phase "waiting", and goes on when a source is back. It fails after
// limit without progress, when its ticket is withdrawn, or when the source is back and lacks the content. A transfer
// that has not begun, or is PublicOnly, fails as soon as without a wait.
//
// A control.Client passes the limit on to its daemon, and also waits for a daemon that is restarted.
func WithWait(ctx context.Context, limit time.Duration) context.Context {
	return redial.WithPatience(ctx, redial.Patience{Limit: limit})
}
