package rpc

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

func (f *fixture) wantPin(id string, want pinType) {
	f.t.Helper()
	if got := objects[listedPin](f, "pin/ls?stream&arg="+id)[0].Type; got != want {
		f.t.Errorf("the pin of %s is %q, want %q", id, got, want)
	}
}

func TestKindsOfPins(t *testing.T) {
	f := newFixture(t)
	root := f.added("w&pin=false", sent{name: "hello", data: hello})
	f.fails("is not pinned", "pin/ls?arg="+root)
	f.must("pin/add?recursive=false&arg=" + root)
	f.wantPin(root, direct)
	f.fails("is not pinned", "pin/ls?type=recursive&arg="+root)
	f.fails("was not recursively pinned", "pin/update?arg="+root+"&arg="+helloCid)

	if events := objects[pinEvent](f, "pin/add?progress&name=site&arg="+root); events[len(events)-2].Progress != 2 {
		t.Errorf("pin/add of two blocks reports %+v", events)
	}
	f.wantPin(root, recursive)
	f.wantPin(helloCid, "indirect through "+pinType(root))
	if got := objects[listedPin](f, "pin/ls?stream&name=it"); len(got) != 1 || got[0].Name != "site" {
		t.Errorf("pins by name: %+v", got)
	}
	f.fails("already pinned recursively", "pin/add?r=false&arg="+root)
	f.fails("is pinned recursively", "pin/rm?r=false&arg="+root)
	f.fails(`"not pinned or pinned indirectly"`, "pin/rm?arg="+helloCid)
	if got := f.must("block/rm?arg=" + helloCid); !strings.Contains(got, "pinned") {
		t.Errorf("block/rm of a pinned block: %s", got)
	}
	f.must("pin/rm?arg=" + root)
	f.fails("is not pinned", "pin/ls?arg="+root) // the direct pin has not come back

	f.must("pin/add?r=false&arg=" + root)
	if removed := objects[struct{ Key link }](f, "repo/gc"); len(removed) != 1 {
		t.Errorf("gc removed %v, want the child alone", removed)
	}
	f.must("block/stat?arg=" + root)
	f.fails("not found", "block/stat?arg="+helloCid)
	f.must("repo/verify")
	f.fails("not found", "pin/add?arg="+root)
	f.wantPin(root, direct)
}

func TestPinAddFetchesUnlessOffline(t *testing.T) {
	a, b := serve(t, openOnline(t), Options{}), serve(t, openOnline(t), Options{})
	root := a.added("", sent{data: noise(4, 600_000)})
	b.must("swarm/connect?arg=" + a.node.Addrs()[0])
	b.fails("not found", "pin/add?offline&arg="+root)
	b.must("pin/add?arg=" + root)
	if got := objects[bandwidth](b, "stats/bw")[0]; got.TotalIn < 600_000 {
		t.Errorf("stats/bw: %+v", got)
	}
	if got := objects[identity](b, "id?arg="+a.node.ID().String())[0]; len(got.PublicKey) == 0 || len(got.Addresses) == 0 {
		t.Errorf("id of the peer: %+v", got)
	}
	if got := b.must("swarm/disconnect?arg=" + a.node.Addrs()[0]); !strings.Contains(got, "success") {
		t.Errorf("swarm/disconnect: %s", got)
	}
	if b.must("cat?offline&arg="+root) != noise(4, 600_000) {
		t.Error("the pinned file differs")
	}
}

func openOnline(t *testing.T) *node.Node {
	return openNode(t, node.Options{Repo: t.TempDir(), Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Network: "test", NoMDNS: true, NoNATTraversal: true})
}

// Every node answers for the empty folder. A pin that reaches it must also store it, or no collection could run.
func TestPinStoresTheEmptyFolder(t *testing.T) {
	const empty = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"
	alone, below := newFixture(t), newFixture(t)
	alone.must("pin/add?arg=" + empty)
	below.must("dag/put?pin", sent{data: `[{"/":"` + empty + `"}]`})
	for _, f := range []*fixture{alone, below} {
		f.must("repo/gc")
		f.must("repo/verify")
	}
}

func TestSurplusArgumentsAreIgnored(t *testing.T) {
	f := newFixture(t)
	f.added("", sent{data: hello})
	for _, call := range []string{"pin/verify?verbose", "version?", "block/stat?arg=" + helloCid} {
		if got, want := f.must(call+"&arg=surplus"), f.must(call); got != want {
			t.Errorf("%s: got %s, want %s", call, got, want)
		}
	}
}
