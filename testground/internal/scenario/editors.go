package scenario

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// editors: all peers edit one text while some of them leave and return, and for a while across a partition.
var editors = Scenario{
	Name: "editors", Doc: "all peers edit one text through churn and a partition, and must converge", Peers: 50,
	TimeMax: time.Hour,
	Params: []Param{
		{"time", "2m", "duration of the editing"},
		{"pause", "20s", "mean time between a peer's edits"},
		{"degree", "8", "minimum connections per peer"},
		{"leave", "0.1", "fraction of peers that stop or crash, and return after 20 s"},
		{"cut", "30s", "duration of the partition that ends the editing"},
		{"within", "5s", "time to converge after the partition"},
		{"version", "1", "of the document: 1, or 2 for a private one"},
	},
	Run: runEditors,
}

const (
	editorsAway = 20 * time.Second
	// editorsTold selects the observers: one peer in so many measures how soon it sees each edit.
	editorsTold = 10
	// editorsLook is the interval between checks for convergence.
	editorsLook = 50 * time.Millisecond
	// wordsKept is the least age at which a word is removed, so that all peers have seen it.
	wordsKept = time.Minute
)

func runEditors(ctx context.Context, r *Run) error {
	span, pause, degree, leave, cut, within := r.Duration("time"), r.Duration("pause"), r.Int("degree"), r.Share("leave"), r.Duration("cut"), r.Duration("within")
	version := r.Int("version")
	if err := r.Populate(); err != nil {
		return err
	}
	peers := r.Net.Peers()
	if err := r.Check(); err != nil {
		return err
	}
	if pause <= 0 || cut >= span || span-cut < 2*editorsAway || len(peers) < 2 || version < 1 || version > 2 {
		return fmt.Errorf("editors: want 2 peers, version 1 or 2, a pause, and at least %v of editing before the partition", 2*editorsAway)
	}

	r.Net.Warm(peers)
	if err := r.Start(ctx, peers); err != nil {
		return err
	}
	if err := r.Net.Connect(ctx, r.Net.Regular(peers, degree)); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	e := &editing{r: r, private: version == 2, stop: cancel}
	defer e.tasks.Wait()
	defer cancel()
	if err := e.begin(ctx, peers); err != nil {
		return err
	}

	// The odd-numbered peers form the second side of the partition.
	for _, p := range peers {
		if p.Number()%editorsTold == 0 {
			e.tasks.Go(func() { e.watch(ctx, p) })
		}
		if p.Number()%2 == 1 {
			p.NIC().SetGroup(1)
		}
	}

	// All peers that leave are back before the partition, which takes the last part of the editing.
	e.churn(ctx, peers, int(leave*float64(len(peers))), span-cut-editorsAway-10*time.Second)
	edits, end := context.WithTimeout(ctx, span)
	defer end()
	healed := time.AfterFunc(span-cut, func() { e.cut(true) })
	defer healed.Stop()
	e.edit(edits, peers, pause)
	e.cut(false)

	if err := e.failed(); err != nil {
		return err
	}
	return e.converge(ctx, peers, within)
}

// editing is one run.
type editing struct {
	r       *Run
	id      commit.ID
	private bool
	stop    context.CancelFunc // ends the run when an invariant fails
	tasks   sync.WaitGroup

	mu    sync.Mutex // guards the following
	err   error
	words []word // oldest first
	parts bool   // the network is partitioned
}

// word records one inserted word.
type word struct {
	text string
	by   *sim.Peer
	at   time.Time
	cut  bool // it was written during the partition
	gone bool
}

func (e *editing) broken(format string, args ...any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err == nil {
		e.err = fmt.Errorf("editors: "+format, args...)
	}
	e.stop()
}

func (e *editing) failed() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}

// doc opens the document at a peer.
func (e *editing) doc(ctx context.Context, p *sim.Peer) (*replica.Doc, error) {
	n := p.Node()
	if n == nil {
		return nil, replica.ErrClosed
	}
	docs, err := n.Docs()
	if err != nil {
		return nil, err
	}
	return docs.Open(ctx, e.id.String())
}

// cut cuts the network in two, or heals it.
func (e *editing) cut(apart bool) {
	e.mu.Lock()
	e.parts = apart
	e.mu.Unlock()
	way := fabric.Open
	if apart {
		way = fabric.Hold
	}
	e.r.Net.Fabric().SetCut(0, 1, way)
	e.r.Logf("cut: %v", apart)
}

// churn has n peers stop or crash at a random time before last, and then return. Observers never leave.
func (e *editing) churn(ctx context.Context, peers []*sim.Peer, n int, last time.Duration) {
	may := slices.DeleteFunc(slices.Clone(peers), func(p *sim.Peer) bool { return p.Number()%editorsTold == 0 })
	rng := e.r.Net.Rand()
	rng.Shuffle(len(may), func(i, j int) { may[i], may[j] = may[j], may[i] })
	for _, p := range may[:min(n, len(may))] {
		at, crash := between(rng, 0, last), rng.IntN(2) == 0
		e.tasks.Go(func() {
			if !pauseFor(ctx, at) {
				return
			}
			err := error(nil)
			if crash {
				err = p.Crash(false)
			} else {
				err = p.Stop()
			}
			if err == nil && pauseFor(ctx, editorsAway) {
				err = e.r.start(ctx, p)
			}
			if err != nil && ctx.Err() == nil {
				e.broken("restart %s: %w", p, err)
			}
		})
	}
}

// edit has all peers write until ctx ends.
func (e *editing) edit(ctx context.Context, peers []*sim.Peer, pause time.Duration) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	for _, p := range peers {
		rng := rand.New(rand.NewPCG(e.r.Net.Rand().Uint64(), 0))
		tasks.Go(func() {
			for number := 0; pauseFor(ctx, between(rng, 0, 2*pause)); number++ {
				if !p.Runs() {
					continue
				}
				if err := e.write(context.WithoutCancel(ctx), p, rng, fmt.Sprintf("%d-%d ", p.Number(), number)); err != nil && p.Runs() && !errors.Is(err, replica.ErrClosed) {
					e.broken("%s edits: %w", p, err)
					return
				}
			}
		})
	}
}

// write has a peer insert a word at a random word boundary. One time in four it also removes an old word.
func (e *editing) write(ctx context.Context, p *sim.Peer, rng *rand.Rand, text string) error {
	d, err := e.doc(ctx, p)
	if err != nil {
		return err
	}

	old := ""
	if rng.IntN(4) == 0 {
		old = e.old(rng)
	}
	_, err = d.Update(ctx, func(tx *crdt.Tx) error {
		t := tx.Text("text")
		before := t.Before() // ASCII, so byte offsets are positions
		at := 0
		if len(before) > 0 {
			at = strings.LastIndexByte(before[:rng.IntN(len(before))+1], ' ') + 1
		}
		t.Insert(at, text)

		// k is an offset in the text before the insertion, which may have shifted the old word.
		if k := strings.Index(" "+before, " "+old); old != "" && k >= 0 {
			if k >= at {
				k += len(text)
			}
			t.Delete(k, len(old))
		}
		return nil
	})

	e.mu.Lock()
	defer e.mu.Unlock()
	if err == nil {
		e.words = append(e.words, word{text: text, by: p, at: time.Now(), cut: e.parts})
	}
	return err
}

// old picks a word that is older than wordsKept, or returns "". It never returns a word twice.
func (e *editing) old(rng *rand.Rand) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	n, _ := slices.BinarySearchFunc(e.words, time.Now().Add(-wordsKept), func(w word, at time.Time) int { return w.at.Compare(at) })
	if n == 0 {
		return ""
	}
	w := &e.words[rng.IntN(n)]
	if w.gone {
		return ""
	}
	w.gone = true
	return w.text
}

// watch measures how soon a peer sees the words that others write.
func (e *editing) watch(ctx context.Context, p *sim.Peer) {
	d, err := e.doc(ctx, p)
	if err != nil {
		e.broken("%s opens: %w", p, err)
		return
	}

	// pending holds the words that p has not seen yet. Each change of the document adds the newly written ones, and
	// then drops p's own and those that have become visible.
	taken := 0
	var pending []word
	for _, err := range d.Watch(ctx) {
		var v any
		if err == nil {
			v, _, err = d.Get(ctx, "text")
		}
		if err != nil {
			if ctx.Err() == nil {
				e.broken("%s watches: %w", p, err)
			}
			return
		}

		e.mu.Lock()
		pending = append(pending, e.words[taken:]...)
		taken = len(e.words)
		e.mu.Unlock()

		text, _ := v.(string)
		pending = slices.DeleteFunc(pending, func(w word) bool {
			if w.by == p || !strings.Contains(" "+text, " "+w.text) {
				return w.by == p
			}
			series := "visible_time_s"
			if w.cut {
				series = "visible_from_cut_time_s"
			}
			e.r.Measure.Add(series, e.r.Net.Age(), p.Number(), time.Since(w.at).Seconds())
			return true
		})
	}
}

// converge waits until all peers have the same text.
func (e *editing) converge(ctx context.Context, peers []*sim.Peer, within time.Duration) error {
	began := time.Now()
	e.r.Measure.AddBound(measure.Bound{Series: "converge_time_s", Label: "convergence limit", Value: within.Seconds()})
	for {
		alike, text, err := e.alike(ctx, peers)
		took := time.Since(began)
		if err != nil {
			return err
		}
		if alike == len(peers) {
			e.r.Measure.Add("converge_time_s", e.r.Net.Age(), -1, took.Seconds())
			return e.complete(text, took)
		}
		if took > within {
			return fmt.Errorf("editors: %v after the partition %d of %d peers have converged", took, alike, len(peers))
		}
		if !pauseFor(ctx, editorsLook) {
			return ctx.Err()
		}
	}
}

// alike counts the peers whose heads and text equal those of the first peer.
func (e *editing) alike(ctx context.Context, peers []*sim.Peer) (n int, text string, err error) {
	var heads []commit.ID
	for i, p := range peers {
		d, err := e.doc(ctx, p)
		if err != nil {
			return 0, "", fmt.Errorf("%s opens the document: %w", p, err)
		}
		mine, err := d.Heads(ctx)
		if err != nil {
			return 0, "", err
		}
		if i == 0 {
			heads = mine
		}
		if !slices.Equal(mine, heads) {
			continue
		}
		v, _, err := d.Get(ctx, "text")
		if err != nil {
			return 0, "", err
		}
		if seen, _ := v.(string); i == 0 {
			text = seen
		} else if seen != text {
			return 0, "", fmt.Errorf("editors: %s has the same heads as %s and sees another text", p, peers[0])
		}
		n++
	}
	return n, text, nil
}

// complete fails unless each word that was acknowledged and not removed appears in the text exactly once.
func (e *editing) complete(text string, took time.Duration) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	gone := 0
	count := make(map[string]int)
	for _, w := range strings.SplitAfter(text, " ") {
		count[w]++
	}
	for _, w := range e.words {
		switch n := count[w.text]; {
		case w.gone:
			gone++
		case n != 1:
			return fmt.Errorf("editors: %q, which %s wrote, appears %d times", w.text, w.by, n)
		}
	}
	e.r.Logf("%d edits, %d words removed, %d bytes of text; converged %v after the partition", len(e.words), gone, len(text), took)
	return nil
}
