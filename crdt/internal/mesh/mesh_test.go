package mesh_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
)

func hash(n int) [32]byte { return sha256.Sum256(fmt.Append(nil, n)) }

func devices(n int) (m mesh.Members) {
	for i := range n {
		m.Devices = append(m.Devices, hash(i))
	}
	slices.SortFunc(m.Devices, func(a, b commit.Author) int { return bytes.Compare(a[:], b[:]) })
	return m
}

func tableOf(self commit.Author, m mesh.Members, docs int) *mesh.Table {
	t := mesh.NewTable(self)
	for i := range docs {
		t.SetMembers(hash(i), m)
		t.SetSummary(hash(i), mesh.Summarize(hash(i), []commit.ID{hash(i)}))
	}
	return t
}

func TestNewsReachesALargeGroupInFewHops(t *testing.T) {
	all := devices(1000)
	for _, share := range []byte{255, 25} { // of 256 members, how many are online
		online := func(a commit.Author) bool { return a[31] <= share }
		links := make(map[commit.Author][]commit.Author)
		members := slices.DeleteFunc(slices.Clone(all.Devices), func(a commit.Author) bool { return !online(a) })
		for _, a := range members {
			neighbours := tableOf(a, all, 1).Circle(hash(0)).Neighbours(online)
			if len(neighbours) > mesh.Degree+1 {
				t.Fatalf("%d neighbours", len(neighbours))
			}
			for _, b := range neighbours {
				links[a], links[b] = append(links[a], b), append(links[b], a)
			}
		}
		hops := map[commit.Author]int{members[0]: 0}
		for queue := members[:1:1]; len(queue) > 0; queue = queue[1:] {
			for _, b := range links[queue[0]] {
				if _, seen := hops[b]; !seen {
					hops[b], queue = hops[queue[0]]+1, append(queue, b)
				}
			}
		}
		for _, a := range members {
			if n, ok := hops[a]; !ok || n > 6 {
				t.Fatalf("of %d members one is %d hops away (reached: %v)", len(members), n, ok)
			}
		}
	}
}

func TestComparisonFindsFewDifferencesCheaply(t *testing.T) {
	const docs = 10_000
	a, b := commit.Author(hash(0)), commit.Author(hash(1))
	here, there := tableOf(a, devices(2), docs), tableOf(b, devices(2), docs)
	if c, ok := there.Answer(a, here.Digests(b, 1)); !ok || len(c.Append(nil)) > 20 {
		t.Errorf("equal tables answer %v", c)
	}
	there.SetSummary(hash(5), mesh.Summarize(hash(5), nil))
	there.Remove(hash(6))
	if _, ok := there.Answer(a, here.Digests(b, 1)); ok {
		t.Error("all documents are listed")
	}
	n := here.Buckets(b)
	c, _ := there.Answer(a, here.Digests(b, n))
	found := here.Differences(b, n, c)
	if _, lacked := found[hash(6)]; len(found) != 2 || !lacked || found[hash(5)].Theirs != there.Summary(hash(5)).Print {
		t.Errorf("differences: %v", found)
	}
	if size := 16*n + len(c.Append(nil)); size > 8<<10 {
		t.Errorf("two differences took %d bytes", size)
	}
	if c, _ := there.Answer(hash(2), here.Digests(b, n)); len(c.Summaries) > 0 || c.All != [16]byte{} {
		t.Errorf("a stranger is told %v", c)
	}
}

// dialFor runs a schedule, in which a dial takes a second, and returns the number of dials.
func dialFor(t *testing.T, table *mesh.Table, span time.Duration, online map[commit.Author]bool, answers func(commit.Author) bool) (n int) {
	d, began := mesh.NewDials(rand.New(rand.NewPCG(1, 1))), time.Unix(0, 0)
	for now := began; now.Sub(began) < span; {
		dials, wait := d.Plan(now, table, online, nil)
		if n += len(dials); len(dials) > mesh.DialsMax {
			t.Fatalf("%d dials at once", len(dials))
		} else if len(dials) > 0 {
			wait = time.Second
		}
		now = now.Add(wait)
		for _, dial := range dials {
			if d.End(now, dial.To, answers(dial.To)); answers(dial.To) {
				online[dial.To] = true
			}
		}
	}
	return n
}

func TestDialsFindTheOnlyMemberThatIsOnline(t *testing.T) {
	online := make(map[commit.Author]bool)
	dialFor(t, tableOf(hash(0), devices(50), 1), time.Minute, online, func(a commit.Author) bool { return a == hash(33) })
	if !online[hash(33)] {
		t.Error("it was not dialled")
	}
}

func TestDialsAndConnectionsAreBounded(t *testing.T) {
	yes, no := func(commit.Author) bool { return true }, func(commit.Author) bool { return false }
	if n := dialFor(t, tableOf(hash(0), devices(500), 1), time.Hour, map[commit.Author]bool{}, yes); n > mesh.Degree+1 {
		t.Errorf("%d dials in a large group", n)
	}
	if n := dialFor(t, tableOf(hash(0), devices(2), 1), 24*time.Hour, map[commit.Author]bool{}, no); n > 600 {
		t.Errorf("%d dials in a day for an absent member", n)
	}
	pairs := mesh.NewTable(hash(0))
	for i := range 500 {
		pairs.SetMembers(hash(i), mesh.Members{Devices: []commit.Author{hash(i + 1)}})
	}
	if n := dialFor(t, pairs, time.Minute, map[commit.Author]bool{}, yes); n < mesh.ConnectionsMax || n > mesh.ConnectionsMax+7 {
		t.Errorf("%d dials in a minute for 500 pairs", n)
	}
}
