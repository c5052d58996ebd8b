package machine

import (
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// partition: the network splits in two, and heals.
var partition = Scenario{
	Name: "partition", Doc: "the network splits in two and heals", Peers: 40,
	TimeMax: 4 * time.Hour,
	Params: append([]Param{
		{"cut", "90s", "duration of the partition"},
		{"way", "hold", "hold: sent data waits; drop: connections end at once"},
	}, contentParams...),
	Play: playPartition,
}

// answerTime is how soon every fetch must end, even if it fails.
const answerTime = 2 * time.Minute

func playPartition(r *Run) error {
	w, cut, size := r.Net, r.duration("cut"), r.int("size")
	holds := choice(r, "way", map[string]bool{"hold": true, "drop": false})
	peers := r.populate()
	here, there := peers[:len(peers)/2], peers[len(peers)/2:]
	if err := r.connect(r.int("degree")); err != nil || r.err != nil {
		return err
	}

	before, err := r.add(there[0], size)
	if err != nil {
		return err
	}

	began := w.Elapsed()
	w.Split(len(here), holds)
	during, err := r.add(here[0], size)
	if err != nil {
		return err
	}

	// Fetches within one side must work. One across the partition must end, although it may fail.
	last := here[len(here)-1]
	across := last.Fetch(before.Cids()[:1], answerTime+cut, nil)
	if err := r.fetchAll(here[1:max(1, len(here)-1)], during, 30*time.Minute, func(*exchangetest.Node) string { return "fetch_in_cut_s" }); err != nil {
		return err
	}
	if err := r.wait(cut - min(cut, w.Elapsed()-began)); err != nil {
		return err
	}

	w.Heal()
	if err := r.until("an answer across the partition", answerTime, across.Over); err != nil {
		return err
	}
	if across.Failed[fetch.PhaseNoPeers] > 0 {
		return fmt.Errorf("partition: the answer across is %v, with peers connected", across.Failed)
	}
	r.measured("answer_across_s", last, across)

	for _, p := range here {
		r.reconnect(p)
	}
	if err := r.wait(time.Second); err != nil {
		return err
	}
	series := func(*exchangetest.Node) string { return "fetch_after_s" }
	if err := r.fetchAll(there, during, 30*time.Minute, series); err != nil {
		return err
	}
	return r.fetchAll(here, before, 30*time.Minute, series)
}
