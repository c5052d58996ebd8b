package node_test

import (
	"bytes"
	"io"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A long add reads its chunks into the memory of those that it has stored, and spoils none by that.
func TestAddReusesItsChunks(t *testing.T) {
	n := offline(t)
	content := randomBytes(1, 128<<20+1)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	root, err := n.Add(t.Context(), bytes.NewReader(content), node.AddOptions{})
	if err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)

	// Each core has two chunks in flight.
	allowed := uint64(len(content)*3/4 + runtime.GOMAXPROCS(0)*2<<20)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > allowed {
		t.Errorf("adding %d bytes allocated %d, want at most %d", len(content), allocated, allowed)
	}
	if !bytes.Equal(read(t, t.Context(), n, root.Cid), content) {
		t.Error("the stored file differs from the added one")
	}
}

// A reader gives the buffers of fetched leaves back, and none is reused while it is read.
func TestReadReusesItsLeaves(t *testing.T) {
	ann, bob := online(t, node.Options{Repo: t.TempDir()}), online(t, node.Options{Repo: t.TempDir()})
	content := randomBytes(2, 192<<20)
	root, err := ann.Add(t.Context(), bytes.NewReader(content), node.AddOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := bob.Connect(t.Context(), ann.Addrs()[0]); err != nil {
		t.Fatal(err)
	}
	f, err := bob.OpenFile(t.Context(), unixfs.Path{Root: root.Cid})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	got := make([]byte, len(content))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := io.ReadFull(f, got); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)

	if !bytes.Equal(got, content) {
		t.Error("the fetched file differs from the added one")
	}

	// The race detector makes pools drop their buffers at random.
	info, _ := debug.ReadBuildInfo()
	pools := !slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	if allocated := after.TotalAlloc - before.TotalAlloc; pools && allocated > uint64(len(content)) {
		t.Errorf("both nodes allocated %d bytes for a file of %d, want less", allocated, len(content))
	}
}
