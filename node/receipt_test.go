package node_test

import (
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func TestOnlyAReceiptMakesADownloader(t *testing.T) {
	t.Parallel()
	for _, o := range []node.ShareOptions{{}, {Public: true}} {
		sender, receiver, stranger := unrelayed(t, node.Options{}), unrelayed(t, node.Options{}), unrelayed(t, node.Options{})
		root := must.Get(receiver.OpenTicket(t.Context(), publishText(t, sender, "one", o))).Cid
		must.Succeed(t, stranger.Connect(t.Context(), sender.Addrs()[0]))
		stranger.ConfirmDownload(t.Context(), root)
		sender.ConfirmDownload(t.Context(), root)
		if got := sender.Downloaders(root); len(got) > 0 {
			t.Errorf("before the receipt: %v", got)
		}

		receiver.ConfirmDownload(t.Context(), root)
		receiver.ConfirmDownload(t.Context(), root)
		must.Succeed(t, receiver.Close())
		if got := sender.Downloaders(root); !slices.Equal(got, []peer.ID{receiver.ID()}) || !slices.Contains(adapter.Of(sender).Served(), root) {
			t.Errorf("after the receipt: %v", got)
		}
	}
}
