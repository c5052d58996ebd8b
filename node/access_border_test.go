package node_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A public folder links to a private file of which a receiver has only the root. Only holders hear of the leaves.
func TestPublicLinkNamesNothingPrivate(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	ctx, data, watcher := t.Context(), randomBytes(1, 3<<20), newBystander(t)
	issuer, receiver, linker := online(t, node.Options{}), online(t, node.Options{}), online(t, node.Options{})
	text := shared(t, issuer, data, node.ShareOptions{})
	blocks := family(t, issuer, parsed(t, text).Root)
	_, err := receiver.OpenTicket(ctx, text)
	must.Succeed(t, err)
	_, err = receiver.Session(ctx).Get(ctx, blocks[0])
	must.Succeed(t, err)
	awaitStored(t, receiver, blocks[0])

	a := linker.NewAdd(node.AddOptions{})
	_, err = a.File(ctx, "bait", bytes.NewReader(data), 0, time.Time{})
	must.Succeed(t, err)
	folder, err := a.Commit(ctx, nil)
	must.Succeed(t, err)
	must.Succeed(t, receiver.Connect(ctx, linker.Addrs()[0]))
	_, err = receiver.Session(ctx).Get(ctx, folder.Cid)
	must.Succeed(t, err)
	awaitStored(t, receiver, folder.Cid)
	must.Succeed(t, errors.Join(linker.Close(), issuer.Close()))

	watcher.expect("connect", receiver, true, folder.Cid)
	if err := receiver.ExportCAR(ctx, unixfs.Path{Root: folder.Cid}, io.Discard); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("export: %v", err)
	}
	for _, c := range blocks[1:] {
		if watcher.of(c) {
			t.Errorf("a stranger has heard of %s", c)
		}
	}
}
