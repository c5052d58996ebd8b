package live

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// publishTimes returns the seconds at which a file is published that changes at the given seconds.
func publishTimes(size int64, changes []int, end int) (times []int) {
	var c cooling
	var stamp, published int64
	for second := range end {
		if slices.Contains(changes, second) {
			stamp++
		}
		now, pending := time.Unix(int64(second), 0), cost{[]string{"log"}, size, stamp}
		if stamp != published && !c.postpones(now, pending) {
			c.noteAdded(now, map[string]cost{"log": pending})
			published = stamp
			times = append(times, second)
		}
	}
	return times
}

func TestAFileCoolsDownInProportionToItsSize(t *testing.T) {
	var everyOther []int
	for second := 0; second < 200; second += 2 {
		everyOther = append(everyOther, second)
	}
	for name, c := range map[string]struct {
		size          int64
		changes, want []int
	}{
		"a small log":      {100 << 10, everyOther, everyOther},
		"a large log":      {48 << 20, everyOther, []int{0, 12, 36, 84, 132, 180, 210}},
		"a correction":     {480 << 20, []int{0, 5}, []int{0, 35}},
		"occasional saves": {48 << 20, []int{0, 60, 120}, []int{0, 60, 120}},
	} {
		if got := publishTimes(c.size, c.changes, 300); !slices.Equal(got, c.want) {
			t.Errorf("%s is published at %v, want %v", name, got, c.want)
		}
	}
}

func TestACoolingFileDelaysNoOther(t *testing.T) {
	s, large := newSource(t, "log", "notes"), strings.Repeat("x", costMin)
	s.wantVersion(counts{files: 2, hashed: 2})
	s.write("log", large+"1")
	s.wantVersion(counts{files: 2, hashed: 1})
	s.cooling["log"].doublings = 20 // however slow the machine is

	s.write("log", large+"2")
	s.write("notes", "new")
	before := s.last.Find("log")
	testbed.Await(t, patience, "the small file", func() bool { return must.Get(s.publishNoticed(t.Context())).Hashed > 0 })
	if s.last.Find("log") != before {
		t.Error("the large file was published, want it held back")
	}
	if want := []string{"log"}; !slices.Equal(s.held, want) {
		t.Errorf("the held files are %q, want %q", s.held, want)
	}
	s.wantVersion(counts{files: 2, hashed: 1}) // as --once asks for it
}
