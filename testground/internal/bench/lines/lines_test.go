package lines

import (
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestSample runs those of the benchmark's cells that have few bytes. A follower's first download is that of get.
func TestSample(t *testing.T) {
	testbed.Long(t)
	for seed := 1; seed <= 60; seed++ {
		if c := Draw(seed); c.Size <= 1500e3 {
			t.Run(strconv.Itoa(seed), func(t *testing.T) { synctest.Test(t, c.test) })
		}
	}
}

func (c Cell) test(t *testing.T) {
	t.Log(c)
	files, names := c.Content()
	plain := overTCP(t, c).measurePlain(len(names))

	// Modelled TCP resumes at the very end of an outage, which no real transport can match.
	open := overQUIC
	if c.NoUDP || c.Outages.Down > 0 {
		open = overTCP
	}
	w := open(t, c)
	sender := w.addNode()
	var receivers []receiver
	var downloads []download
	for _, name := range names {
		r := w.share(sender, files, name)
		receivers = append(receivers, r)
		if c.Command == Cat {
			downloads = append(downloads, r.cat)
		} else {
			downloads = append(downloads, r.get)
		}
	}

	ours := w.measure(downloads...)
	for _, r := range receivers {
		r.check(t, files)
	}
	t.Logf("%s; plain TCP takes %s", ours, plain)
	if !ours.Within(c.Bar(plain)) {
		t.Errorf("want at most %s", c.Bar(plain))
	}
}
