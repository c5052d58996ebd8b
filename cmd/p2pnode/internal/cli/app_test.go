package cli

import (
	"context"
	"os"
	"slices"

	"github.com/rogpeppe/go-internal/testscript"

	docs "github.com/p2pnode/p2pnode/crdt/app"
)

// startApp opens a repo as an app does, until the script ends. It fails the script if the commands have changed its list.
func startApp(ts *testscript.TestScript, _ bool, args []string) {
	a, err := docs.Open(context.Background(), ts.MkAbs(args[0]), docs.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true, Network: "testscript"})
	ts.Check(err)
	before := a.Docs()
	ts.Defer(func() {
		after := a.Docs()
		ts.Check(a.Close())
		if !slices.Equal(before, after) {
			ts.Fatalf("the app had the documents %v, and now has %v", before, after)
		}
		if left, _ := os.ReadDir(ts.MkAbs(args[0] + "/app-socket")); slices.ContainsFunc(left, func(e os.DirEntry) bool { return e.Name() == "api.sock" }) {
			ts.Fatalf("the app has left its socket")
		}
	})
}
