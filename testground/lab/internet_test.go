package lab_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/lab"
)

func TestTwoHomesMeetOnTheInternet(t *testing.T) {
	lab.Test(t, lab.Scenario{Peers: 2, Params: lab.InternetParams(), Run: func(ctx context.Context, net *lab.Network) error {
		internet, err := net.OpenInternet()
		must.Succeed(t, err)
		for _, p := range net.Peers() {
			internet.Join(p, lab.Place{Home: true})
			p.Configure(func(o *node.Options) { o.Network = "ipfs" })
		}
		must.Succeed(t, net.StartNodes(ctx, nil))
		ann, bob := net.Peers()[0], net.Peers()[1]
		added, err := ann.Node().Add(ctx, strings.NewReader("postcard"), node.AddOptions{})
		must.Succeed(t, err)
		time.Sleep(time.Minute)
		if internet.DropRelays(ann) == 0 {
			t.Error("Ann had no relay")
		}
		time.Sleep(20 * time.Minute)
		ctx = node.WithWait(ctx, time.Minute)
		_, err = bob.Node().Session(ctx).Get(ctx, added.Cid)
		return err
	}}, "-set", "failed_punches=0", "-seed", "1")
}
