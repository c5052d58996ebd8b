package node_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestAFollowerPinsThePublicNameOfItsPublisher(t *testing.T) {
	t.Parallel()
	publisher := unrelayed(t, node.Options{})
	mirror := unrelayed(t, node.Options{Bootstrap: publisher.Addrs()})
	must.Get(mirror.PinNewest(t.Context(), publishText(t, publisher, "secret", node.ShareOptions{}), "", nil))

	content := make([]byte, 40<<20)
	rand.NewChaCha8([32]byte{}).Read(content)
	site := must.Get(publisher.Add(t.Context(), bytes.NewReader(content), node.AddOptions{})).Cid
	name := must.Get(publisher.PublishName(t.Context(), site.String(), node.PublishOptions{})).Name
	pin, err := mirror.PinNewest(t.Context(), "/ipns/"+name, "", nil)
	if err != nil || pin.Cid != site {
		t.Errorf("pinned %s, want %s: %v", pin.Cid, site, err)
	}
}

func TestAPublicReadGetsNoUnseenVersionOfALiveShare(t *testing.T) {
	t.Parallel()
	publisher := unrelayed(t, node.Options{})
	mirror := unrelayed(t, node.Options{Bootstrap: publisher.Addrs()})
	must.Get(mirror.Newest(t.Context(), publishText(t, publisher, "one", node.ShareOptions{})))
	publishText(t, publisher, "two", node.ShareOptions{Update: true})

	stranger := mirror.Public().Session(t.Context())
	_, err := stranger.Get(t.Context(), addText(t, publisher, "page", node.AddOptions{}))
	must.Succeed(t, err)

	unseen := cidOfText(t, publisher, "two")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	stranger.Prefetch(ctx, unseen)
	if _, err := stranger.Get(ctx, unseen); err == nil {
		t.Error("a stranger has read the private version")
	}
	if _, err := mirror.Local().Get(t.Context(), unseen); err == nil {
		t.Error("a stranger's read has stored the private version")
	}
}
