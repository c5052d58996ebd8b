package env

import (
	"context"
	"io"
	"sync"
	"testing"
)

// Of commands that start at once, one gets the repo, and the others use it as their daemon.
func TestServeAtOnce(t *testing.T) {
	t.Setenv("P2PNODE_REPO", t.TempDir())
	t.Setenv("P2PNODE_LISTEN", "/ip4/127.0.0.1/tcp/0")
	t.Setenv("P2PNODE_MDNS", "false")

	const commands = 3
	var served, ended sync.WaitGroup
	served.Add(commands)
	for range commands {
		ended.Go(func() {
			done := sync.OnceFunc(served.Done)
			defer done()
			work := func(ctx context.Context, b *Backend) error {
				_, err := b.ID(ctx)
				return err
			}
			wait := func(context.Context, *Backend) error {
				done()
				served.Wait()
				return nil
			}

			a := &Env{Stdout: io.Discard, Stderr: io.Discard}
			if err := a.ServeUntil(t.Context(), work, wait); err != nil {
				t.Error(err)
			}
		})
	}
	ended.Wait()
}
