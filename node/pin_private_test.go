package node_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// addTexts adds a folder in which each text is the name and the content of a file.
func addTexts(t *testing.T, n *node.Node, o node.AddOptions, texts ...string) cid.Cid {
	adder := n.NewAdd(o)
	for _, text := range texts {
		must.Get(adder.File(t.Context(), text+".txt", strings.NewReader(text), 0, time.Time{}))
	}
	return must.Get(adder.Commit(t.Context(), nil)).Cid
}

func sharedAs(name string) node.AddOptions {
	return node.AddOptions{Share: &node.ShareOptions{Name: name}}
}

func isPublic(t *testing.T, n *node.Node, c cid.Cid) bool {
	return errorOf(n.Public().Local().Get(t.Context(), c)) == nil
}

func archiveOf(t *testing.T, root cid.Cid, blocks ...block.Block) *bytes.Buffer {
	archive := new(bytes.Buffer)
	must.Succeed(t, car.WriteHeader(archive, root))
	for _, b := range blocks {
		must.Succeed(t, car.WriteBlock(archive, b))
	}
	return archive
}

func TestForeignLinksPublishNoShare(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), online(t, node.Options{Offline: true})
	share := addTexts(t, n, sharedAs("contracts"), "salary", "other")
	salary := cidOfText(t, n, "salary")
	earlier := addText(t, n, "earlier version", node.AddOptions{})

	link := fmt.Appendf(nil, `{"see":{"/":"%s"}}`, salary)
	record := must.Get(block.New(link, block.Prefix{Codec: cid.DagJSON}))
	inline := cid.NewCidV1(cid.DagJSON, must.Get(multihash.Sum(link, multihash.IDENTITY, -1)))
	writer := n.NewBlockWriter()
	defer writer.Close()
	must.Succeed(t, writer.Put(ctx, record), writer.Flush(ctx))
	path := unixfs.Path{Root: record.Cid()}

	for way, err := range map[string]error{
		"pin":                    errorOf(n.Pin(ctx, path, "", nil)),
		"pin of an inline root":  errorOf(n.Pin(ctx, unixfs.Path{Root: inline}, "", nil)),
		"pin of a path":          errorOf(n.Pin(ctx, unixfs.Path{Root: record.Cid(), Segments: []string{"see"}}, "", nil)),
		"pin of a name":          errorOf(adapter.Of(n).Pinning(adapter.ChosenByStranger).Pin(ctx, unixfs.Path{Root: salary}, "", nil)),
		"update":                 errorOf(n.UpdatePin(ctx, earlier, path, nil)),
		"import":                 errorOf(n.ImportCAR(ctx, archiveOf(t, record.Cid(), record))),
		"import of a header":     errorOf(n.ImportCAR(ctx, archiveOf(t, salary))),
		"direct pin":             n.PinDirect(ctx, salary, ""),
		"block writer of a file": writer.Pin(ctx, "", salary),
		"block writer":           writer.Pin(ctx, "", record.Cid()),
	} {
		if !errors.Is(err, node.ErrPrivate) {
			t.Fatalf("%s: got %v, want ErrPrivate", way, err)
		}
		for _, want := range []string{`"contracts"`, share.String(), "p2pnode pin add --with-private " + salary.String()} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %q lacks %s", way, err, want)
			}
		}
	}

	file := filepath.Join(t.TempDir(), "record.car")
	must.Succeed(t, os.WriteFile(file, archiveOf(t, record.Cid(), record).Bytes(), 0o600))
	if restored := must.Get(n.Restore(ctx, []string{file}, node.RestoreOptions{})); restored.Skipped != 1 {
		t.Errorf("restore: got %+v, want one skipped pin", restored)
	}
	if err := errorOf(n.Pin(ctx, path, "", nil)); !errors.Is(err, node.ErrPrivate) {
		t.Errorf("pin after the restore: got %v, want ErrPrivate", err)
	}
	if isPublic(t, n, salary) {
		t.Fatal("the shared file is public")
	}

	// The error's command publishes that file alone, and a path into the share another.
	must.Get(n.PinWithPrivate(ctx, unixfs.Path{Root: salary}, "", nil))
	must.Get(n.Pin(ctx, path, "", nil))
	other := must.Get(n.PinWithPrivate(ctx, unixfs.Path{Root: share, Segments: []string{"other.txt"}}, "", nil))
	for c, want := range map[cid.Cid]bool{salary: true, other: true, share: false} {
		if got := isPublic(t, n, c); got != want {
			t.Errorf("%s is public: got %t, want %t", c, got, want)
		}
	}
}

func recordOf(links ...cid.Cid) block.Block {
	return must.Get(block.New(must.Get(json.Marshal(links)), block.Prefix{Codec: cid.DagJSON}))
}

func TestRestoredArchivePublishesNoShare(t *testing.T) {
	t.Parallel()
	old, backup := online(t, node.Options{Offline: true, Repo: t.TempDir()}), t.TempDir()
	salary := addText(t, old, "salary", sharedAs("pay"))
	must.Get(tryBackUp(t, old, backup))

	// The first link ends like the share's CID, and leads nowhere.
	forged := salary.Hash()
	forged[2]++
	inner := recordOf(salary)
	root := recordOf(cid.NewCidV1(cid.Raw, forged), inner.Cid())
	file := filepath.Join(t.TempDir(), "record.car")
	must.Succeed(t, os.WriteFile(file, archiveOf(t, root.Cid(), root, inner).Bytes(), 0o600))

	n := online(t, node.Options{Offline: true})
	must.Get(n.Restore(t.Context(), []string{backup, file}, node.RestoreOptions{}))
	if isPublic(t, n, salary) {
		t.Error("the archive has published a share of the backup")
	}

	// The archive's private pin keeps the block of an ended share, but gives no right to it.
	must.Get(old.Restore(t.Context(), []string{file}, node.RestoreOptions{}))
	must.Succeed(t, old.Unshare(t.Context(), salary))
	must.Get(old.Pin(t.Context(), unixfs.Path{Root: inner.Cid()}, "", nil))
	if isPublic(t, old, salary) {
		t.Error("a pin of the archive's record has published the share")
	}
}

func TestSharedFileIsNoRootOfItsShare(t *testing.T) {
	t.Parallel()
	n := online(t, node.Options{Offline: true})
	record := recordOf(cidOfText(t, n, "salary"))
	addTexts(t, n, sharedAs("mail"), "salary", string(record.RawData()))
	must.Get(n.Pin(t.Context(), unixfs.Path{Root: record.Cid()}, "", nil))
	if isPublic(t, n, cidOfText(t, n, "salary")) {
		t.Error("a pin of a shared record has published the file that it links to")
	}
}

func TestPinKeepsAShareAndItsPartsPrivate(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), online(t, node.Options{Offline: true})
	share, salary := addTexts(t, n, sharedAs("contracts"), "salary", "other"), cidOfText(t, n, "salary")
	must.Get(n.Pin(ctx, unixfs.Path{Root: share, Segments: []string{"salary.txt"}}, "", nil))
	must.Get(n.Pin(ctx, unixfs.Path{Root: share}, "kept", nil))
	must.Succeed(t, n.Unshare(ctx, share))
	must.Get(n.GC(ctx, node.GCOptions{}))

	for _, c := range []cid.Cid{share, salary} {
		must.Get(n.Local().Get(ctx, c))
		if p := must.Get(adapter.Of(n).FindPin(ctx, c)); !p.Private || isPublic(t, n, c) {
			t.Errorf("%+v is public", p)
		}
	}

	must.Get(n.PinWithPrivate(ctx, unixfs.Path{Root: share}, "", nil))
	must.Get(n.Pin(ctx, unixfs.Path{Root: share}, "", nil))
	if p := must.Get(adapter.Of(n).FindPin(ctx, share)); p.Private || p.Name != "kept" || !isPublic(t, n, salary) {
		t.Errorf("%+v is not published under its name", p)
	}
}

func TestEmptyFileOfAShareStopsNoPin(t *testing.T) {
	t.Parallel()
	n := online(t, node.Options{Offline: true})
	addTexts(t, n, sharedAs("notes"), "", "secret")
	site := addTexts(t, n, node.AddOptions{NoPin: true}, "", "page")
	must.Succeed(t, errorOf(n.Pin(t.Context(), unixfs.Path{Root: site}, "", nil)))
}

// The pin of a received folder publishes nothing, and goes on seeding to the ticket's holders.
func TestPinOfAReceivedFolder(t *testing.T) {
	t.Parallel()
	ctx, n, sender, second := t.Context(), online(t, node.Options{}), online(t, node.Options{}), online(t, node.Options{})
	cached := addText(t, n, "licence", node.AddOptions{NoPin: true})
	root := addTexts(t, sender, sharedAs("gift"), "licence", "photo")
	text, photo := must.Get(sender.Ticket(ctx, root)), cidOfText(t, n, "photo")
	must.Get(n.OpenTicket(ctx, text))
	must.Get(n.Pin(ctx, unixfs.Path{Root: root}, "", nil))
	must.Succeed(t, sender.Close())
	must.Get(n.GC(ctx, node.GCOptions{}))

	for _, c := range []cid.Cid{root, photo, cached} {
		must.Get(n.Local().Get(ctx, c))
		if isPublic(t, n, c) {
			t.Errorf("%s is public", c)
		}
	}
	must.Succeed(t, second.Connect(ctx, n.Addrs()[0]))
	must.Get(second.OpenTicket(ctx, text))
	must.Get(second.Session(ctx).Get(ctx, root))
}

func TestPublicCopyLastsLikeACachedBlock(t *testing.T) {
	t.Parallel()
	ctx, o := t.Context(), node.Options{Repo: t.TempDir()}
	n, origin := online(t, o), online(t, node.Options{})
	addTexts(t, n, sharedAs("notes"), "licence", "secret")
	licence := addText(t, origin, "licence", node.AddOptions{})
	must.Succeed(t, n.Connect(ctx, origin.Addrs()[0]))
	must.Succeed(t, errorOf(n.Public().Session(ctx).Get(ctx, licence)))

	must.Succeed(t, n.Close())
	n = online(t, o)
	if !isPublic(t, n, licence) {
		t.Error("a restart has dropped the public copy")
	}
	must.Get(n.GC(ctx, node.GCOptions{}))
	if isPublic(t, n, licence) {
		t.Error("the public copy has outlived a collection")
	}
	must.Succeed(t, errorOf(n.Local().Get(ctx, licence)))
}
