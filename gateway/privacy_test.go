package gateway_test

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/gateway"
)

// turning has a block that becomes private just after its DAG was found to be public.
type turning struct {
	block  cid.Cid
	turned atomic.Bool
}

func (p *turning) IsPrivate(_ context.Context, c cid.Cid) bool {
	return c == p.block && p.turned.Load()
}
func (p *turning) MayReachPrivate(context.Context, cid.Cid) bool { return p.turned.Swap(true) }

func TestPrivateBlockFollowsNoPublicHeader(t *testing.T) {
	d := newDAG(t)
	n := d.file(append(noise(10_000), secret...), 5000, true)
	target := "/ipfs/" + n.Cid().String() + "?format=car"
	for _, o := range []gateway.Options{{}, {Lend: lending(d.memory(), new(atomic.Int64))}} {
		for _, local := range []*memory{{}, d.memory()} {
			o.Privacy = &turning{block: n.Links()[2].Cid}
			s := newSite(t, always(d.memory()), local, o)
			if a := s.get(target).wantBroken(t); bytes.Contains(a.body, []byte(secret)) {
				t.Error("the private block was sent")
			}
			s.get(target).want(t, 200, "Cache-Control: no-store").wantText(t, secret)
		}
	}
}
