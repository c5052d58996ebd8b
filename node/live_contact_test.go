package node_test

import (
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestNewestOutlastsAResetConnection(t *testing.T) {
	t.Parallel()
	publisher := unrelayed(t, node.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}})
	given := parsed(t, publishText(t, publisher, "one", node.ShareOptions{}))
	given.Peer.Addrs = []ma.Multiaddr{flakyWay(t, given.Peer.Addrs[0])}
	if v, err := unrelayed(t, node.Options{}).Newest(t.Context(), given.String()); v.Source != node.SourcePublisher {
		t.Errorf("got %+v: %v", v, err)
	}
}

func TestAPublisherLearnsItsFollowersVersions(t *testing.T) {
	t.Parallel()
	o := node.Options{Repo: t.TempDir()}
	publisher := unrelayed(t, o)
	text := publishText(t, publisher, "one", node.ShareOptions{})
	f := startFollowing(t, unrelayed(t, node.Options{}), text)
	awaitReceipt := func(want cid.Cid) {
		t.Helper()
		testbed.Await(t, time.Minute, "the receipt", func() bool {
			list := must.Get(publisher.Copies(t.Context(), liveID)).Followers
			return len(list) == 1 && list[0].Peer == f.ID() && list[0].Version == want && list[0].Connected
		})
	}
	one := f.await("one")
	awaitReceipt(cid.Undef)
	adapter.Of(f.Node).Applied(text, one)
	publishText(t, publisher, "two", node.ShareOptions{})
	f.await("two")
	awaitReceipt(one.Cid)

	must.Succeed(t, publisher.Close())
	if v := f.await("two"); v.Source != node.SourceNone || adapter.Of(f.Node).Contact(text).IsZero() {
		t.Errorf("without the publisher: %+v, last heard at %s", v, adapter.Of(f.Node).Contact(text))
	}
	publisher = unrelayed(t, o)
	must.Succeed(t, publisher.Connect(t.Context(), f.Addrs()[0]))
	awaitReceipt(one.Cid)

	before := must.Get(publisher.Newest(t.Context(), text))
	publishText(t, publisher, "two", node.ShareOptions{Update: true})
	if now := must.Get(publisher.Newest(t.Context(), text)); now.Sequence <= before.Sequence {
		t.Error("the first update after a start has not renewed the head")
	}
}
