//go:build campaign

package interop_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

var (
	wanted     = flag.Bool("interop", false, "run the tests")
	kuboBinary = flag.String("ipfs", "", "Kubo binary (default: build it)")
	ourBinary  = flag.String("p2pnode", "", "p2pnode binary (default: build it)")
	largeMiB   = flag.Int64("large", 1024, "size of the large file in MiB; -short makes it 64")
)

func TestMain(m *testing.M) {
	flag.Parse()
	if !*wanted {
		fmt.Println("skipped: go run ./testground campaign interop runs these tests")
		return
	}
	if testing.Short() {
		*largeMiB = 64
	}

	dir := must.Get(os.MkdirTemp("", "p2pnode-interop"))
	defer os.RemoveAll(dir)
	if *kuboBinary == "" {
		*kuboBinary = must.Get(external.BuildKubo(context.Background(), dir))
	}
	if *ourBinary == "" {
		*ourBinary = must.Get(process.Build(context.Background(), dir))
	}
	m.Run()
}
