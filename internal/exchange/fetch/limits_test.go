package fetch_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// world is a simulated network around one node that downloads.
type world struct {
	*exchangetest.Network
	t      *testing.T
	reader *exchangetest.Node
}

func newWorld(t *testing.T) *world {
	w := &world{Network: exchangetest.New(1), t: t}
	w.OnError, w.CheckEvery = func(err error) { t.Fatal(err) }, 16
	w.reader = w.node()
	return w
}

// node adds a node on a line of 1 MB/s.
func (w *world) node(blocks ...block.Block) *exchangetest.Node {
	line := exchangetest.Line{RTT: 50 * time.Millisecond, Up: 1e6, PieceSize: 16 << 10}
	n := w.Add(exchangetest.Options{Line: line, Search: true})
	n.Keep(blocks...)
	return n
}

// seed adds a peer of the reader that has these files.
func (w *world) seed(files ...*exchangetest.File) *exchangetest.Node {
	n := w.node()
	for _, f := range files {
		n.KeepFile(f)
	}
	w.Connect(w.reader, n)
	return n
}

// watch shows f the node's actions of type A.
func watch[A any](n *exchangetest.Node, f func(A)) {
	next := n.Do
	n.Do = func(action any) {
		if a, ok := action.(A); ok {
			f(a)
		}
		next(action)
	}
}

// await runs the network until the reader has the blocks.
func (w *world) await(within time.Duration, cids ...cid.Cid) {
	w.t.Helper()
	missing := slices.Clone(cids)
	hasAll := func() bool {
		for len(missing) > 0 && w.reader.Has(missing[0]) {
			missing = missing[1:]
		}
		return len(missing) == 0
	}
	if !w.Run(within, hasAll) {
		w.t.Fatalf("%d of %d blocks are missing after %v", len(slices.DeleteFunc(missing, w.reader.Has)), len(cids), within)
	}
}

// Each block's last provider is alive, and the dead ones before it use up all dials.
func TestProvidersWaitForADial(t *testing.T) {
	const dead = 16
	w := newWorld(t)
	dials := 0
	watch(w.reader, func(fetch.Dial) { dials++ })

	var cids []cid.Cid
	for session := range uint64(fetch.DialsMax/dead + 4) {
		b := w.Block(100)
		for range dead {
			gone := w.node()
			gone.Stop()
			w.Providers[b.Cid()] = append(w.Providers[b.Cid()], gone)
		}
		w.Providers[b.Cid()] = append(w.Providers[b.Cid()], w.node(b))
		cids = append(cids, b.Cid())
		w.reader.Step(fetch.Want{Session: session, Cids: []cid.Cid{b.Cid()}})
	}

	w.Run(10*time.Second, nil) // no dial has timed out yet
	if dials != fetch.DialsMax {
		t.Errorf("%d dials are under way, want %d", dials, fetch.DialsMax)
	}
	w.await(10*time.Second, cids...)
}

func TestWantsWaitForASearch(t *testing.T) {
	for name, absent := range map[string]int{"behind blocks that exist": 0, "behind blocks that do not": fetch.SearchesMax} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			lookups := 0
			watch(w.reader, func(fetch.Find) { lookups++ })

			var cids []cid.Cid
			for i := range 3 * fetch.SearchesMax {
				b := w.Block(100)
				cids = append(cids, b.Cid())
				if i >= absent {
					w.Providers[b.Cid()] = []*exchangetest.Node{w.node(b)}
				}
			}
			w.reader.Step(fetch.Want{Session: 1, Cids: cids})

			w.Run(w.SearchTime/4, nil)
			if lookups != fetch.SearchesMax {
				t.Errorf("%d lookups are under way, want %d", lookups, fetch.SearchesMax)
			}
			w.await(time.Minute, cids[absent:]...)
			if failed := w.Tally.Failed; failed != int64(absent) {
				t.Errorf("%d wants were given up, want %d", failed, absent)
			}
		})
	}
}

func TestDroppedWantsMakeRoomForASearch(t *testing.T) {
	w := newWorld(t)
	var absent []cid.Cid
	for range fetch.SearchesMax {
		absent = append(absent, w.Block(100).Cid())
	}
	b := w.Block(100)
	w.Providers[b.Cid()] = []*exchangetest.Node{w.node(b)}

	w.reader.Step(fetch.Want{Session: 1, Cids: append(absent, b.Cid())})
	w.reader.Step(fetch.Drop{Session: 1, Cids: absent})
	w.await(2*time.Second, b.Cid())
}

// Each peer has the root and one leaf, so the download needs more peers than it may have channels.
func TestLeavesComeFromPeersBeyondTheChannels(t *testing.T) {
	const peers = fetch.ChannelsMax + 16
	w := newWorld(t)
	file := w.File(100, peers*1000, 1000)
	for _, leaf := range file.Leaves {
		n := w.node(file.Root, leaf)
		w.Providers[leaf.Cid()] = []*exchangetest.Node{n}
		w.Connect(w.reader, n)
	}

	w.reader.Fetch(file.Cids(), time.Minute, nil)
	w.Run(time.Second/2, nil)
	if got := w.Tally.Channels; got != fetch.ChannelsMax {
		t.Errorf("%d channels were opened, want %d", got, fetch.ChannelsMax)
	}
	w.await(time.Minute, file.Cids()...)
}

// crowd begins a download of one large leaf, which a second peer reads too, and so is pulled in slices.
func (w *world) crowd(session uint64) (leaf cid.Cid, peers []*exchangetest.Node) {
	file := w.File(100, 256<<10, 256<<10)
	other := w.node(file.Root)
	w.reader.Keep(file.Root)
	w.Connect(w.reader, other)
	for _, n := range []*exchangetest.Node{w.reader, other} {
		n.Step(fetch.DAG{Session: session, Root: file.Root.Cid()})
	}
	w.Run(200*time.Millisecond, nil)
	return file.Leaves[0].Cid(), []*exchangetest.Node{other, w.seed(file)}
}

func TestOnlyAbandonedTailsMakeRoom(t *testing.T) {
	w := newWorld(t)
	tails := func() (n int) {
		for session := range uint64(fetch.TailsMax) {
			n += len(w.reader.Downloads.Progress(session).Sources) // its one sender, if bytes of the leaf are here
		}
		return n
	}
	for session := range uint64(fetch.TailsMax) {
		before := w.Tally.Slices
		_, peers := w.crowd(session)
		w.Run(time.Second, func() bool { return w.Tally.Slices > before })
		for _, n := range peers {
			w.Disconnect(w.reader, n)
			n.Stop()
		}
	}
	if got := tails(); got != fetch.TailsMax {
		t.Fatalf("%d downloads have a tail, want %d", got, fetch.TailsMax)
	}

	joins := 0
	watch(w.reader, func(fetch.Join) { joins++ })
	leaf, _ := w.crowd(100)
	w.await(5*time.Second, leaf)
	if got := tails(); joins != 0 || got != fetch.TailsMax {
		t.Errorf("within an outage: %d leaves came in slices and %d tails are left, want a whole leaf and all tails", joins, got)
	}

	w.Run(fetch.OutageMax, nil)
	leaf, _ = w.crowd(101)
	w.await(5*time.Second, leaf)
	if got := tails(); joins != 1 || got < fetch.TailsMax-2 || got == fetch.TailsMax {
		t.Errorf("after an outage: %d leaves came in slices and %d tails are left, want one, and room for one more", joins, got)
	}
}
