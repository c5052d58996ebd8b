package node

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// WithWait returns a context whose transfers survive the loss of their source. A started fetch, pin or document Join
// then redials, reports the phase "waiting", and resumes when a source returns. It fails after limit without
// progress, when its ticket is withdrawn, or when the source returns without the content. A transfer that has not
// started, or is one of [Node.Public], does not wait.
//
// A control.Client passes the limit to its daemon, and also waits for a restarting daemon.
func WithWait(ctx context.Context, limit time.Duration) context.Context {
	return redial.WithPatience(ctx, redial.Patience{Limit: limit})
}
