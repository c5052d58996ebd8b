package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// keptDoc is a private document of one node, with a keeper.
type keptDoc struct {
	*replica.Doc
	t            *testing.T
	ctx          context.Context
	owner        *node.Node
	keeper       *node.Node
	keeperConfig node.Options
}

func newKeptDoc(t *testing.T, o node.Options) *keptDoc {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	k := &keptDoc{t: t, ctx: ctx, owner: online(t, node.Options{}), keeperConfig: o}
	k.Doc = must.Get(docs(t, k.owner).CreatePrivate(ctx, "", replica.PrivateOptions{Recovery: newCard()}))
	k.keeperConfig.Repo, k.keeperConfig.KeepFor = t.TempDir(), []peer.ID{k.owner.ID()}
	k.startKeeper()
	return k
}

// startKeeper starts the keeper on a new port, and names that in its grant.
func (k *keptDoc) startKeeper() {
	k.t.Helper()
	k.keeper = online(k.t, k.keeperConfig)
	must.Succeed(k.t, k.AddKeeper(k.ctx, addrInfo(k.t, k.keeper.Addrs()[0])))
}

// attach adds a file to the document, and returns the result of WaitKept.
func (k *keptDoc) attach(key string, content []byte) (commit.Blob, error) {
	blob := must.Get(k.owner.Attach(k.ctx, bytes.NewReader(content), key))
	return blob, k.WaitKept(k.ctx, must.Get(k.Update(k.ctx, func(tx *crdt.Tx) error { tx.Set(key, blob); return nil })))
}

// readThroughKeeper invites a new member, closes the owner, and has the member read an attachment.
func (k *keptDoc) readThroughKeeper(blob commit.Blob, want []byte) {
	k.t.Helper()
	member := online(k.t, node.Options{})
	ticket := must.Get(k.InviteCard(k.ctx, docs(k.t, member).Card(), commit.Read))
	must.Succeed(k.t, k.WaitKept(k.ctx), k.owner.Close())
	must.Get(docs(k.t, member).Join(k.ctx, ticket, ""))
	file := must.Get(member.OpenAttachment(k.ctx, blob))
	defer file.Close()
	if got, err := io.ReadAll(file); err != nil || !bytes.Equal(got, want) {
		k.t.Errorf("read %d of %d bytes through the keeper: %v", len(got), len(want), err)
	}
}

func TestKeeperRefusesAnAttachmentBeforeFetchingIt(t *testing.T) {
	k := newKeptDoc(t, node.Options{KeepQuota: 5e6})
	must.Get(k.attach("small", randomBytes(1, 2e6)))
	state(t, findings(t, k.keeper), "keeper", node.FindingOK, "1 document")
	content := randomBytes(2, 4e6)
	blob, err := k.attach("large", content)
	if !errors.Is(err, replica.ErrQuota) {
		t.Fatalf("got %v, want a full quota", err)
	}
	if s := k.keeper.Stats(); s.Store.Bytes > 2.1e6 || s.Keeper.RefusedQuota == 0 || s.Keeper.Size < 2e6 {
		t.Errorf("%d bytes of blocks; %+v", s.Store.Bytes, s.Keeper)
	}
	state(t, findings(t, k.keeper), "keeper", node.FindingProblem, "full quota")

	must.Succeed(t, k.keeper.Close())
	k.startKeeper()
	if err := k.WaitKept(k.ctx); !errors.Is(err, replica.ErrQuota) {
		t.Fatalf("after a restart: got %v, want a full quota", err)
	}
	must.Succeed(t, k.keeper.Close())
	k.keeperConfig.KeepQuota = 10e6
	k.startKeeper()
	k.readThroughKeeper(blob, content)
}

func TestKeeperSurvivesCollectionBackupAndRestore(t *testing.T) {
	k := newKeptDoc(t, node.Options{StorageMax: node.StorageMaxMin})
	content := randomBytes(1, 3e6)
	blob := must.Get(k.attach("film", content))
	if freed := must.Get(k.keeper.GC(k.ctx, node.GCOptions{})); freed.Removed > 0 {
		t.Errorf("collected %+v", freed)
	}
	before := must.Get(docs(t, k.keeper).Kept(k.ctx))
	backup := filepath.Join(t.TempDir(), "backup")
	backUp(t, k.keeper, backup)
	must.Succeed(t, k.keeper.Close())

	k.keeperConfig.Repo = t.TempDir()
	empty := mustOpen(t, k.keeperConfig.Repo)
	must.Get(empty.Restore(k.ctx, []string{backup}, node.RestoreOptions{Key: true}))
	must.Succeed(t, empty.Close())
	alone := online(t, k.keeperConfig) // no member knows its port
	testbed.Await(t, time.Minute, "account", func() bool {
		after := must.Get(docs(t, alone).Kept(k.ctx))
		return len(after) == 1 && after[0] == before[0]
	})
	must.Get(alone.GC(k.ctx, node.GCOptions{}))
	must.Succeed(t, alone.Close())
	k.startKeeper()
	k.readThroughKeeper(blob, content)
}

func TestRemovedKeeperFreesItsDisk(t *testing.T) {
	k := newKeptDoc(t, node.Options{})
	must.Get(k.attach("film", randomBytes(1, 2e6)))
	must.Get(k.Remove(k.ctx, docs(t, k.keeper).Author(), replica.RemoveOptions{}))
	testbed.Await(t, time.Minute, "empty keeper", func() bool {
		must.Get(k.keeper.GC(k.ctx, node.GCOptions{}))
		s := k.keeper.Stats()
		return s.Docs.Docs == 0 && s.Keeper.Size == 0 && s.Store.Blocks == 0
	})
}
