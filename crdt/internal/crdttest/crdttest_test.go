package crdttest_test

import (
	"flag"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/crdttest"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

var (
	first     = flag.Uint64("converge.first", 0, "the first seed")
	schedules = flag.Uint64("converge.schedules", testbed.Size[uint64](50, 1000), "how many seeds")
	private   = flag.Uint64("converge.private", testbed.Size[uint64](10, 100), "how many seeds for private documents")
)

// play runs a number of schedules on all processors, until one fails.
func play(t *testing.T, count uint64, o crdttest.Options) {
	t.Helper()
	var next atomic.Uint64
	var failed atomic.Bool
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < count && !failed.Load(); i = next.Add(1) - 1 {
				if err := crdttest.Run(*first+i, o); err != nil {
					failed.Store(true)
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
}

func TestSchedules(t *testing.T) { play(t, *schedules, crdttest.Options{}) }

// A seed also decides the keys, whose source is global. So these schedules run on one processor; TestLong starts a
// process for each.
func TestPrivateSchedules(t *testing.T) { crdttest.PlayPrivate(t, *first, *private) }

// These seeds have found bugs. A change of the steps gives them other schedules, so each bug has a script too.
func TestPrivateRegressions(t *testing.T) {
	for _, seed := range []uint64{
		16205, 53188, // a manager's cut was raised to a locked horizon
		45350,  // a writer built on an edit whose key it would not pass on
		103469, // a snapshot forgot that such an edit is locked
	} {
		crdttest.PlayPrivate(t, seed, 1)
	}
}

// Each kind of object alone, so that concurrent edits meet.
func TestKinds(t *testing.T) {
	testbed.Long(t)
	for k := commit.Text; k <= commit.Set; k++ {
		t.Run(fmt.Sprint(k), func(t *testing.T) {
			play(t, *schedules/50, crdttest.Options{Kinds: []commit.Kind{k}, Honest: k%2 == 0})
		})
	}
}

func ExampleRun() {
	fmt.Println(crdttest.Run(1, crdttest.Options{Replicas: 3, Kinds: []commit.Kind{commit.Text}}))
	// Output: <nil>
}
