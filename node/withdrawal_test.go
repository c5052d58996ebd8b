package node_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// handedOver is a share that Bob has fetched from Ann.
type handedOver struct {
	t          *testing.T
	ann, bob   *node.Node
	annO, bobO node.Options
	text       string
	root       cid.Cid
}

func newHandedOver(t *testing.T) *handedOver {
	h := &handedOver{t: t, annO: node.Options{Repo: t.TempDir()}, bobO: node.Options{Repo: t.TempDir()}}
	h.ann, h.bob = unrelayed(t, h.annO), unrelayed(t, h.bobO)
	h.text = shared(t, h.ann, []byte("passport"), node.ShareOptions{})
	h.root = parsed(t, h.text).Root
	mustReceive(t, h.bob, h.text, []byte("passport"))
	awaitStored(t, h.bob, h.root)
	return h
}

// expectServed checks whether Bob serves a newcomer who has the ticket, while Ann is away.
func (h *handedOver) expectServed(want bool) {
	h.t.Helper()
	must.Succeed(h.t, h.ann.Close())
	eve := unrelayed(h.t, node.Options{})
	defer eve.Close() // or she serves the next one
	must.Succeed(h.t, eve.Connect(h.t.Context(), h.bob.Addrs()[0]))
	if _, err := receive(h.t, eve, h.text); (err == nil) != want {
		h.t.Errorf("a newcomer fetches from the receiver: %v; want success: %t", err, want)
	}
}

func (h *handedOver) awaitTold() {
	h.t.Helper()
	testbed.Await(h.t, time.Minute, "the notice", func() bool {
		_, err := h.bob.OpenTicket(h.t.Context(), h.text)
		return errors.Is(err, node.ErrWithdrawn)
	})
}

func TestOfflineIssuerTellsItsReceivers(t *testing.T) {
	t.Parallel()
	h, ctx := newHandedOver(t), t.Context()
	h.expectServed(true)

	h.ann = mustOpen(t, h.annO.Repo)
	must.Succeed(t, h.ann.Unshare(ctx, h.root))
	if untold := must.Get(h.ann.TellReceivers(ctx, []cid.Cid{h.root})); len(untold) != 1 || untold[0].Peer != h.bob.ID() {
		t.Fatalf("got %+v, want Bob", untold)
	}
	if untold, err := adapter.Of(h.ann).TellReceiversOnce(ctx, nil, node.Options{Listen: []string{}, NoMDNS: true}); len(untold) > 0 || err != nil {
		t.Errorf("got %+v, %v", untold, err)
	}
	h.expectServed(false)

	must.Succeed(t, h.bob.Close())
	h.bob = unrelayed(t, h.bobO)
	h.expectServed(false)
}

func TestReceiverThatWasAwayIsToldLater(t *testing.T) {
	t.Parallel()
	for name, comeBack := range map[string]func(*handedOver, string){
		"at its address": func(h *handedOver, listen string) {
			h.bob = online(h.t, node.Options{Repo: h.bobO.Repo, Listen: []string{listen}})
		},
		"at another": func(h *handedOver, _ string) {
			h.bob = unrelayed(h.t, h.bobO)
			must.Succeed(h.t, h.bob.Connect(h.t.Context(), h.ann.Addrs()[0]))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, ctx := newHandedOver(t), t.Context()
			listen, _, _ := strings.Cut(h.bob.Addrs()[0], "/p2p/")
			must.Succeed(t, h.bob.Close())
			must.Get(h.ann.Withdraw(ctx, h.text))
			if untold := must.Get(h.ann.TellReceivers(ctx, nil)); len(untold) != 1 {
				t.Fatalf("got %+v, want Bob", untold)
			}
			must.Succeed(t, h.ann.Close())

			h.ann = unrelayed(t, h.annO)
			comeBack(h, listen)
			h.awaitTold()
			h.expectServed(false)
		})
	}
}

func TestRestoredIssuerKnowsItsReceivers(t *testing.T) {
	t.Parallel()
	h := newHandedOver(t)
	must.Succeed(t, h.ann.Close())

	keyless := unrelayed(t, node.Options{Repo: t.TempDir()})
	must.Get(keyless.Restore(t.Context(), []string{h.annO.Repo}, node.RestoreOptions{}))
	must.Succeed(t, keyless.Unshare(t.Context(), h.root))
	if untold := must.Get(keyless.TellReceivers(t.Context(), nil)); len(untold) != 1 {
		t.Errorf("without the key: got %+v, want Bob", untold)
	}

	h.ann = unrelayed(t, h.annO)
	h.ann, _ = replaceByBackup(t, h.ann, h.annO.Repo)
	must.Succeed(t, h.ann.Unshare(t.Context(), h.root))
	h.awaitTold()
}

func TestWithdrawalNamesWhatStaysPublic(t *testing.T) {
	n := offline(t)
	for _, pinned := range []bool{false, true} {
		root := addText(t, n, "poster", node.AddOptions{Share: &node.ShareOptions{}})
		if pinned {
			addText(t, n, "poster", node.AddOptions{})
		}
		if public := must.Get(adapter.Of(n).EndShare(t.Context(), root)); slices.Contains(public, root) != pinned {
			t.Errorf("pinned: %t: got %v", pinned, public)
		}
	}
}
