package extract

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

var (
	histories = flag.Int("model.histories", testbed.Size(12, 60), "how many histories TestModel plays")
	firstSeed = flag.Int("model.seed", 1, "the seed of the first")
	smallDisk = flag.String("model.disk", "", "play them on this volume of a few MB, and really fill it")
)

// TestModel plays downloads of random trees onto random older ones, with saves, chmods, kills, full disks, cut
// connections and newer versions in between, and compares the folder with plain maps.
func TestModel(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			dir := must.Get(os.MkdirTemp(*smallDisk, "model"))
			defer os.RemoveAll(dir)
			h := &history{History: transfertest.NewHistory(t, rand.NewPCG(uint64(seed), 0), filepath.Join(dir, "out"), *smallDisk != "")}
			h.policy = []Policy{Update, Replace}[seed%2]
			h.play()
		})
	}
}

// history plays downloads in the model.
type history struct {
	*transfertest.History
	policy Policy
	began  time.Time
	layout transfertest.Layout
	old    map[string][]byte // the folder at first
}

func (h *history) play() {
	all := transfertest.Layouts()
	h.layout = all[slices.Sorted(maps.Keys(all))[h.IntN(len(all))]]
	if h.IntN(6) > 0 {
		h.old = h.Next(h.Next(nil))
	}
	for at, data := range h.old {
		transfertest.Put(h.Out, at, string(data))
		h.Precious[string(data)] = true
	}
	h.began, h.Tree = transfertest.Begin(h.Dir), h.old
	h.publish()
	for range 4 {
		h.Odds = 5 + h.IntN(40)
		if done, err := h.attempt(); err == nil && len(done.Kept) == 0 {
			h.wantComplete()
			return
		} else if h.IntN(4) == 0 {
			h.publish()
		}
	}
	h.Odds = 0
	done, _ := h.attempt()
	for _, at := range done.Kept {
		i := slices.IndexFunc(done.Beside, func(r Renamed) bool { return r.From == at })
		if i < 0 || !bytes.Equal(must.Get(os.ReadFile(filepath.Join(h.Out, done.Beside[i].To))), h.Tree[at]) {
			h.Fatalf("%s is kept without the downloaded version: %+v", at, done)
		}
		h.Remove(at)
	}
	if len(done.Kept) > 0 {
		if done, _ = h.attempt(); len(done.Kept) > 0 {
			h.Fatalf("the repeat keeps %q", done.Kept)
		}
	}
	clear(h.Touched)
	h.wantComplete()
}

func (h *history) publish() {
	h.Tree = h.Next(h.Tree)
	h.Log("version", slices.Sorted(maps.Keys(h.Tree)))
	for at := range h.Tree {
		if h.policy == Replace {
			delete(h.Precious, string(h.old[at]))
		}
	}
}

// attempt downloads in one of the ways, and checks the invariants.
func (h *history) attempt() (done Result, err error) {
	way := ways()[h.IntN(len(ways()))]
	h.Hindered = false
	defer func() {
		if cause := recover(); cause == transfertest.ErrKilled {
			err = transfertest.ErrKilled
			transfertest.CloseOrphans()
		} else if cause != nil {
			panic(cause)
		}
		_ = os.Remove(filepath.Join(h.Dir, "filler"))
		h.Logf("%s: %v; kept %q", way, err, done.Kept)
		if err != nil && (!h.Hindered || strings.Contains(err.Error(), outfile.StagePrefix)) {
			h.Fatalf("failed: %v", err)
		}
		h.check(done, err)
	}()
	d := download{way: way, layout: h.layout, moment: h.Moment}
	if h.Odds > 0 && h.IntN(5) == 0 {
		d.limit, h.Hindered = 1+h.IntN(6*transfertest.Chunk), true
	}
	o := Options{Existing: h.policy, Fault: h.Moment}
	if !slices.ContainsFunc(StagesIn(h.Out), func(d Unfinished) bool { return d.Ref != "" }) {
		o.Began = h.began // later attempts must take it from the journal
	}
	return d.run(h.T, h.Tree, h.Out, o)
}

func (h *history) check(done Result, failure error) {
	tags, found := regexp.MustCompile(`\.p2pnode-(new|old)(-\d+)?`), map[string]bool{"": true}
	for _, at := range transfertest.Files(h.T, h.Dir) {
		data, err := os.ReadFile(filepath.Join(h.Dir, at))
		if strings.Contains(at, outfile.StagePrefix) {
			found[string(data)] = found[string(data)] || failure != nil
			continue
		}
		if found[string(data)] = true; err == nil && len(data) > 0 && "out/"+h.Homes[string(data)] != tags.ReplaceAllString(at, "") {
			h.Fatalf("%s has %d bytes of no version of it", at, len(data))
		}
	}
	for data, precious := range h.Precious {
		if precious && !found[data] {
			h.Fatalf("the user's %s is lost", h.Homes[data])
		}
	}
	for _, at := range done.Kept {
		if !h.Touched[at] {
			h.Fatalf("%s is kept, but the user has not touched it: %+v\n%q", at, done, transfertest.Files(h.T, h.Out))
		}
	}
}

func (h *history) wantComplete() {
	for at, want := range h.Tree {
		if got, err := os.ReadFile(filepath.Join(h.Out, at)); (err != nil || !bytes.Equal(got, want)) && !h.Touched[at] {
			h.Errorf("%s is not the new version: %v", at, err)
		}
	}
	for _, at := range transfertest.Files(h.T, h.Out) {
		_, wanted := h.Tree[strings.TrimSuffix(at, newTag)]
		if strings.Contains(at, outfile.StagePrefix) || strings.Contains(at, outfile.TempPrefix) || wanted && strings.HasSuffix(at, newTag) {
			h.Errorf("%s is left", at)
		}
	}
}

func ways() []string { return []string{"tar", "in place", "through the repo"} }

// download is an attempt by a node with an empty repo.
type download struct {
	way    string
	layout transfertest.Layout
	limit  int          // bytes after which the sender is gone; 0 is none
	moment func() error // is called between the steps of the transfer; may be nil
}

func (d download) run(t *testing.T, tree map[string][]byte, out string, o Options) (Result, error) {
	if d.moment == nil {
		d.moment = func() error { return nil }
	}
	sender := blockstore.NewMem()
	root := d.layout.Add(t, sender, tree)
	o.Ref, o.InPlace = root.String(), d.way == "in place"
	if d.way == "tar" {
		var a Archive = eventfulTar{tarOf(t, d.layout, tree), d.moment}
		if d.limit > 0 {
			a = &breaking{Archive: a, left: d.limit, err: errors.New("the sender is gone")}
		}
		return FromTar(out, a, o)
	}
	r := transfertest.NewReceiver(sender)
	r.Limit = d.limit
	job := r.Start(root, assemble.Options{Update: HasOlder(out)})
	defer job.Close()
	round, err := job.Plan(t.Context())
	if err != nil {
		return Result{}, err
	}
	return Assemble(t.Context(), out, transfertest.EventfulNode{Node: job, Moment: d.moment}, round, o)
}

func tarOf(t *testing.T, l transfertest.Layout, tree map[string][]byte) Archive {
	entries, listed := []entry{dirEntry(".")}, make(map[string]bool)
	for _, at := range slices.Sorted(maps.Keys(tree)) {
		for i := range at {
			if at[i] == '/' && !listed[at[:i]] {
				entries, listed[at[:i]] = append(entries, dirEntry(at[:i])), true
			}
		}
		entries = append(entries, entry{name: at, text: string(tree[at]), mode: int64(l.Mode), mtime: l.Time})
	}
	return archiveOf(t, entries...)
}

type eventfulTar struct {
	Archive
	moment func() error
}

func (a eventfulTar) Next() (*tar.Header, error) {
	if err := a.moment(); err != nil {
		return nil, err
	}
	return a.Archive.Next()
}

func (a eventfulTar) Read(p []byte) (int, error) {
	if err := a.moment(); err != nil {
		return 0, err
	}
	return a.Archive.Read(p)
}
