package machine

import (
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
)

// manyWants: small blocks by the thousand, in no order, from several holders.
var manyWants = Scenario{
	Name: "many-wants", Doc: "thousands of small blocks, each on a few of many providers", Peers: 16,
	TimeMax: 2 * time.Hour,
	Params: []Param{
		{"wants", "4000", "blocks that each reader wants"},
		{"block", "4096", "block size, bytes"},
		{"copies", "3", "providers per block"},
		{"readers", "2", "peers that want all blocks"},
		{"loss", "0.002", "fraction of packets lost; each costs a round trip"},
	},
	Play: playManyWants,
}

// playManyWants scatters a file's blocks over random peers, and times the readers, which are connected to them all and
// must find out which has each block.
func playManyWants(r *Run) error {
	wants, copies, readers := r.int("wants"), r.int("copies"), r.int("readers")
	readers = min(max(readers, 1), r.Peers-1)
	peers := r.populate()
	c, err := r.file(wants * r.int("block"))
	if err != nil {
		return err
	}
	holders := peers[readers:]
	for i, b := range append([]block.Block{c.Root}, c.Leaves...) {
		for range max(copies, 1) {
			o := holders[r.Net.Rand.IntN(len(holders))]
			o.Keep(b)
			if i == 0 {
				r.provide(o, b.Cid())
			}
		}
	}
	for _, reader := range peers[:readers] {
		for _, o := range holders {
			r.Net.Connect(reader, o)
		}
	}
	if err := r.wait(time.Second); err != nil {
		return err
	}
	return r.fetchAll(peers[:readers], c, 30*time.Minute, func(*exchangetest.Node) string { return "fetch_time_s" })
}
