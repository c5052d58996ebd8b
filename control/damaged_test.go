package control_test

import (
	"strings"
	"testing"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// A document of which the disk has lost something is listed as damaged among the others, which can be used, and
// so can it when it was rebuilt from what the disk holds again.
func TestDamagedDoc(t *testing.T) {
	ctx, store := t.Context(), dssync.MutexWrap(ds.NewMapDatastore())
	open := func() (*control.Client, func()) {
		n, err := node.Open(ctx, node.Options{Offline: true, State: store})
		if err != nil {
			t.Fatal(err)
		}
		c := control.Local(control.New(n, control.Options{}))
		return c, func() { c.Close(); n.Close() }
	}
	c, end := open()
	lost := make(map[ds.Key][]byte)
	for _, name := range []string{"a", "b", "c"} {
		d, err := c.CreatePublicDoc(ctx, name)
		if err == nil {
			_, err = c.SetDoc(ctx, control.DocPath{Doc: name, Path: "/k"}, "1")
		}
		if err != nil {
			t.Fatal(err)
		}
		for e, err := range ds.QueryIter(ctx, store, query.Query{Prefix: "/crdt/log/" + d.ID}) {
			if err != nil {
				t.Fatal(err)
			}
			if name == "b" {
				lost[ds.RawKey(e.Key)] = e.Value
			}
		}
	}
	end()
	for k := range lost {
		if err := store.Delete(ctx, k); err != nil {
			t.Fatal(err)
		}
	}
	c, end = open()
	defer func() { end() }()
	var list []string
	for d, err := range c.Docs(ctx) {
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, d.Name)
		if (d.Damaged != "") != (d.Name == "b") || d.Commits != 2 {
			t.Errorf("%s: %d commits, damaged: %q", d.Name, d.Commits, d.Damaged)
		}
	}
	if len(list) != 3 {
		t.Errorf("listed: %v", list)
	}
	at := control.DocPath{Doc: "b", Path: "/k"}
	if _, err := c.GetDoc(ctx, at); codeOf(err) != control.CodeCorrupt || !strings.Contains(err.Error(), "p2pnode doc rebuild b") {
		t.Errorf("read what is damaged: %v", err)
	}
	if _, err := c.RebuildDoc(ctx, "b"); codeOf(err) != control.CodeCorrupt {
		t.Errorf("rebuild what is not there: %v", err)
	}
	for k, v := range lost {
		if err := store.Put(ctx, k, v); err != nil {
			t.Fatal(err)
		}
	}
	if d, err := c.RebuildDoc(ctx, "b"); err != nil || d.Damaged != "" {
		t.Fatalf("rebuild: %v, %v", d, err)
	}
	if v, err := c.GetDoc(ctx, at); err != nil || string(v) != "1" {
		t.Errorf("read what was rebuilt: %s, %v", v, err)
	}
}
