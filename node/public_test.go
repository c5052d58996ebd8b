package node_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A read for the public finds a private block as little as one that no peer has, even at a receiver whose source would
// serve it, and public blocks as usual.
func TestPublicFetch(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	issuer, receiver := online(t, node.Options{}), online(t, node.Options{})
	root := parsed(t, shared(t, issuer, randomBytes(1, 2<<20), node.ShareOptions{})).Root
	text, err := issuer.Ticket(t.Context(), root)
	must.Succeed(t, err)
	_, err = receiver.OpenTicket(t.Context(), text)
	must.Succeed(t, err)
	_, err = receiver.Session(t.Context()).Get(t.Context(), root)
	must.Succeed(t, err)
	public, err := issuer.Add(t.Context(), bytes.NewReader(randomBytes(2, 100)), node.AddOptions{})
	must.Succeed(t, err)
	if _, err := issuer.Public().Local().Get(ctx, root); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("local: %v", err)
	}
	awaitStored(t, receiver, root)
	for _, c := range family(t, issuer, root)[:2] {
		_, err := receiver.Public().Session(ctx).Get(ctx, c)
		if missing, ok := errors.AsType[*exchange.NotFoundError](err); !ok || missing.Cid != c {
			t.Errorf("%s: %v", c, err)
		}
	}
	_, err = receiver.Public().Session(ctx).Get(ctx, public.Cid)
	must.Succeed(t, err)
}

func errorOf[T any](_ T, err error) error { return err }

func TestPublicCallsMissPrivateBlocks(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	owner := online(t, node.Options{Offline: true})
	n := owner.Public()
	private := must.Get(owner.Add(t.Context(), bytes.NewReader(randomBytes(1, 100)), node.AddOptions{Share: &node.ShareOptions{}})).Cid
	public := must.Get(owner.Add(t.Context(), bytes.NewReader(randomBytes(2, 100)), node.AddOptions{})).Cid
	path, w := unixfs.Path{Root: private}, n.NewBlockWriter()
	defer w.Close()
	for name, err := range map[string]error{
		"Session":         errorOf(n.Session(ctx).Get(t.Context(), private)),
		"Get":             errorOf(n.Get(ctx, path)),
		"OpenFile":        errorOf(n.OpenFile(ctx, path)),
		"FS":              errorOf(n.FSContext(ctx, private).Open(".")),
		"Assemble":        errorOf(adapter.Of(n).Assemble(ctx, path)),
		"ExportCAR":       n.ExportCAR(ctx, path, io.Discard),
		"Pin":             errorOf(n.Pin(ctx, path, "", nil)),
		"PinWithPrivate":  errorOf(n.PinWithPrivate(ctx, path, "", nil)),
		"UpdatePin":       errorOf(n.UpdatePin(ctx, public, path, nil)),
		"PinDirect":       n.PinDirect(ctx, private, ""),
		"BlockWriter.Pin": w.Pin(ctx, "", private),
		"RemoveBlocks":    must.Get(n.RemoveBlocks(ctx, []cid.Cid{private}))[0],
	} {
		if !errors.Is(err, block.ErrNotFound) {
			t.Errorf("%s: got %v, want the block to be absent", name, err)
		}
	}
	for c, err := range n.Blocks(ctx) {
		if !bytes.Equal(must.Get(c, err).Hash(), public.Hash()) {
			t.Errorf("Blocks yields %s", c)
		}
	}
	must.Get(n.Local().Get(ctx, public))
	must.Get(owner.Local().Get(t.Context(), private))
	must.Succeed(t, n.Close())
	if err := owner.Ready(); !errors.Is(err, node.ErrClosed) {
		t.Errorf("the owner after Close of the view: %v", err)
	}
}

func TestPublicViewOfAZeroNode(t *testing.T) {
	ctx, n := t.Context(), new(node.Node).Public()
	errs := []error{n.Backup(ctx, io.Discard, nil), adapter.Of(n).DeferMFS(nil), errorOf(adapter.Of(n).MFSRoot(ctx))}
	for _, err := range n.Shares(ctx) {
		errs = append(errs, err)
	}
	for _, err := range n.Downloads(ctx) {
		errs = append(errs, err)
	}
	if len(errs) != 5 || slices.Contains(errs, nil) {
		t.Errorf("got %v, want five errors", errs)
	}
	must.Succeed(t, n.Close())
}

// The sender of a hidden block decides whether it was public: this node may not know of a proof that the sender honours.
func TestPublicReadAsksTheSenderOfAHiddenBlock(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer   []byte // for the probe and the block; nil without the protocol
		hasBytes bool
		want     bool
	}{
		"public":          {[]byte{1, 1}, true, true},
		"private":         {[]byte{1, 0}, true, false},
		"a refusal":       {[]byte{0, 0}, true, true},
		"another program": {nil, true, true},
		"a word alone":    {[]byte{1, 1}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			host := newSpy(t)
			n, sender := online(t, node.Options{}), online(t, node.Options{Host: host})
			secret := addText(t, n, "secret", sharedAs(""))
			addText(t, sender, "secret", node.AddOptions{OnlyHash: !c.hasBytes})

			const vouch = "/p2pnode/vouch/1"
			host.RemoveStreamHandler(vouch)
			if c.answer != nil {
				host.SetStreamHandler(vouch, func(s network.Stream) {
					defer s.Close()
					for range 32 {
						slot := make([]byte, 72)
						_, _ = io.ReadFull(s, slot)
						if bytes.HasPrefix(slot, secret.Bytes()) {
							_, _ = s.Write(c.answer[1:])
						} else {
							_, _ = s.Write(c.answer[:1])
						}
					}
				})
			}

			must.Succeed(t, n.Connect(t.Context(), sender.Addrs()[0]))
			_, err := n.Public().Session(t.Context()).Get(t.Context(), secret)
			if got := err == nil; got != c.want {
				t.Errorf("read: got %t, want %t: %v", got, c.want, err)
			}
		})
	}
}
