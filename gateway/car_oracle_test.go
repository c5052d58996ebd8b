package gateway_test

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/ipfs/boxo/blockservice"
	boxo "github.com/ipfs/boxo/gateway"
	"github.com/ipfs/boxo/path"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// For the DAGs that boxo can export, the CARs are boxo's, byte for byte.
func TestCARsEqualBoxos(t *testing.T) {
	d := newDAG(t)
	twins := d.file(bytes.Repeat([]byte("twin"), 300), 100, true)
	entries := map[string]ipld.Node{"twins": twins, "again": twins, "old": d.file(noise(3000), 100, false)}
	for i := range 40 {
		entries[fmt.Sprint("f", i)] = d.file(noise(i+1), 100, true)
	}
	root := d.directory(map[string]ipld.Node{"plain": d.directory(entries), "sharded": d.shards(entries), "empty": d.directory(nil)})
	oracle, err := boxo.NewBlocksBackend(blockservice.New(d.store, nil))
	must.Succeed(d.t, err)
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{})
	for _, rest := range []string{"", "/empty", "/plain", "/plain/twins", "/sharded", "/sharded/old", "/sharded/f7", "/sharded/none"} {
		p, err := path.NewPath("/ipfs/" + root.Cid().String() + rest)
		must.Succeed(d.t, err)
		fixed, err := path.NewImmutablePath(p)
		must.Succeed(d.t, err)
		for _, scope := range []boxo.DagScope{boxo.DagScopeAll, boxo.DagScopeEntity, boxo.DagScopeBlock} {
			for _, dups := range []boxo.DuplicateBlocksPolicy{boxo.DuplicateBlocksExcluded, boxo.DuplicateBlocksIncluded} {
				_, car, err := oracle.GetCAR(t.Context(), fixed, boxo.CarParams{Scope: scope, Duplicates: dups})
				must.Succeed(d.t, err)
				want, err := io.ReadAll(car)
				must.Succeed(d.t, err)
				s.get(fmt.Sprintf("%s?format=car&dag-scope=%s&car-dups=%s", p, scope, dups)).want(t, 200).wantBody(t, want)
			}
		}
	}
}
