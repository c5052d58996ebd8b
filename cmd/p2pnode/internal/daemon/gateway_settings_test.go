package daemon

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestGatewaySettings(t *testing.T) {
	t.Setenv("P2PNODE_GATEWAY_TRUSTLESS_HOSTS", "blocks.example.org")
	t.Setenv("P2PNODE_GATEWAY_RETRIEVAL_TIMEOUT", "2s")
	dir := t.TempDir()
	must.Do(os.WriteFile(filepath.Join(dir, "config.toml"), []byte(`gateway_owners = ["none"]`), 0o600)) // of an earlier release
	c, err := config.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	d := &Daemon{config: c, clients: connlimit.New(0)}

	o := d.withPolicy(gateway.Options{})
	if len(o.TrustlessHosts) != 1 || o.RetrievalTimeout != 2*time.Second || o.PauseMax != 12*time.Hour {
		t.Errorf("the gateway's options are %+v", o)
	}
}

func TestLongRetrievalTimeoutSearchesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		n, err := node.Open(ctx, node.Options{Offline: true})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		late, err := n.Add(ctx, strings.NewReader("late"), node.AddOptions{OnlyHash: true})
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(100*time.Second, func() { n.Add(ctx, strings.NewReader("late"), node.AddOptions{}) })

		for _, c := range []struct {
			timeout, waitMax time.Duration
			want             error
		}{
			{searchTime, 0, block.ErrNotFound},
			{time.Minute, time.Minute + searchPause, block.ErrNotFound},
			{time.Hour, time.Minute, nil},
		} {
			began := time.Now()
			_, err := session{n.Session(ctx), c.timeout}.Get(ctx, late.Cid)
			if !errors.Is(err, c.want) || time.Since(began) > c.waitMax {
				t.Errorf("timeout %s: %v after %s", c.timeout, err, time.Since(began))
			}
		}
	})
}
