//go:build campaign

package model

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

var (
	twinsFirst     = flag.Uint64("twins.first", 1, "seed of the first sequence")
	twinsSequences = flag.Uint64("twins.sequences", 30, "number of sequences")
)

// twinSteps is the length of a sequence.
const twinSteps = 30

// TestTwins gives two nodes the same public content and peers, and one of them private content too. Visitors and
// strangers must get the same answers from both. A neighbour in the default network must hear no CID from
// either. Each twin has a network of its own, so that neither serves the other.
func TestTwins(t *testing.T) {
	testbed.Long(t)
	for seed := *twinsFirst; seed < *twinsFirst+*twinsSequences; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			// The private twin runs first, since the CID of its attachment is random.
			private := runTwin(t, seed, (*twin).addPrivateContent)
			plain := runTwin(t, seed, func(tw *twin) { tw.attachment, tw.withdrawn = private.attachment, private.withdrawn })

			for i, want := range plain.answers {
				if got := private.answers[i]; got != want {
					t.Fatalf("the twins differ after\n%s\nwith private content: %s\nwithout:              %s",
						strings.Join(plain.answers[:i], "\n"), got, want)
				}
			}
			t.Log(strings.Join(plain.answers, "\n"))
		})
	}
}

// runTwin runs the sequence of a seed on a new twin.
func runTwin(t *testing.T, seed uint64, prepare func(*twin)) (tw *twin) {
	synctest.Test(t, func(t *testing.T) {
		defer func() {
			if v := recover(); v != nil {
				t.Fatalf("%+v", v)
			}
		}()
		tw = newTwin(t, seed)
		defer tw.close()
		tw.addPublicContent()
		prepare(tw)
		tw.withdrawAfterBackup()

		for range twinSteps {
			tw.settle()
			step := pick(tw.rng, tw.steps())
			tw.answers = append(tw.answers, step())
			if heard := tw.neighbourHasHeard(); len(heard) > 0 {
				t.Fatalf("the neighbour has heard %v after\n%s", shortCIDs(heard...), strings.Join(tw.answers, "\n"))
			}
		}
	})
	return tw
}
