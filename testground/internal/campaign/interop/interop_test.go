// Package interop tests p2pnode against real Kubo 0.43 daemons. They exchange files and directories
// in both directions, give the same content the same CID, read each other's CAR files and serve each
// other's content over HTTP.
//
// It is a separate module, and runs both as programs, because Kubo must be built with the dependency
// versions of its release.
package interop_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

var (
	kuboBinary = flag.String("ipfs", "", "Kubo binary (default: build it)")
	ourBinary  = flag.String("p2pnode", "", "p2pnode binary (default: build it)")
	largeMiB   = flag.Int64("large", 1024, "size of the large file in MiB; -short makes it 64")
)

func TestMain(m *testing.M) { os.Exit(testMain(m)) }

func testMain(m *testing.M) int {
	flag.Parse()
	if testing.Short() {
		*largeMiB = 64
	}
	dir, err := os.MkdirTemp("", "p2pnode-interop")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	for _, b := range []struct {
		path           *string
		name, from, in string
	}{
		{kuboBinary, "ipfs", "github.com/ipfs/kubo/cmd/ipfs", "."},
		{ourBinary, "p2pnode", "./cmd/p2pnode", "../../../.."},
	} {
		if *b.path != "" {
			continue
		}
		*b.path = filepath.Join(dir, b.name)
		build := exec.Command("go", "build", "-o", *b.path, b.from)
		build.Dir = b.in
		if out, err := build.CombinedOutput(); err != nil {
			fmt.Fprintf(os.Stderr, "build %s: %v\n%s", b.name, err, out)
			return 1
		}
	}
	return m.Run()
}
