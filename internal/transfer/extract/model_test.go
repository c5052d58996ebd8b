package extract

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/blockstore"
	disk "github.com/p2pnode/p2pnode/blockstore/disk/volume"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

var (
	histories = flag.Int("model.histories", 60, "how many histories TestModel plays")
	firstSeed = flag.Int("model.seed", 1, "the seed of the first")
	smallDisk = flag.String("model.disk", "", "play them on this volume of a few MB, and really fill it")
)

// TestModel plays downloads of random trees onto random older ones, with saves, chmods, kills, full disks, cut
// connections and newer versions in between, and compares the folder with plain maps.
func TestModel(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			dir := ok(os.MkdirTemp(*smallDisk, "model"))
			defer os.RemoveAll(dir)
			h := &history{T: t, Rand: rand.New(rand.NewPCG(uint64(seed), 0)), dir: dir, out: filepath.Join(dir, "out"),
				homes: map[string]string{}, precious: map[string]bool{}, touched: map[string]bool{}}
			h.play()
		})
	}
}

// history is the model. Every content but the empty one is unique.
type history struct {
	*testing.T
	*rand.Rand
	dir, out string
	began    time.Time
	layout   layout
	old      map[string][]byte // the folder at first
	tree     map[string][]byte // the version that is downloaded
	homes    map[string]string // the path of each content
	precious map[string]bool   // contents that must not be lost
	touched  map[string]bool   // paths that the user has changed
	odds     int               // of an event at each moment; 0 is never
	hindered bool              // the attempt has a reason to fail
}

var errKilled = errors.New("killed")

// closeOrphans closes the files that errKilled has left open, as a real kill does. Only Windows minds them.
func closeOrphans() {
	if runtime.GOOS == "windows" {
		runtime.GC()
	}
}

func (h *history) play() {
	all := layouts()
	h.layout = all[slices.Sorted(maps.Keys(all))[h.IntN(len(all))]]
	if h.IntN(6) > 0 {
		h.old = h.next(h.next(nil))
	}
	for at, data := range h.old {
		put(h.out, at, string(data))
		h.precious[string(data)] = true
	}
	h.began, h.tree = begin(h.dir), h.old
	h.publish()
	for range 4 {
		h.odds = 5 + h.IntN(40)
		if done, err := h.attempt(); err == nil && len(done.Kept) == 0 {
			h.wantComplete()
			return
		} else if h.IntN(4) == 0 {
			h.publish()
		}
	}
	h.odds = 0
	done, _ := h.attempt()
	for _, at := range done.Kept {
		i := slices.IndexFunc(done.Beside, func(r Renamed) bool { return r.From == at })
		if i < 0 || !bytes.Equal(ok(os.ReadFile(filepath.Join(h.out, done.Beside[i].To))), h.tree[at]) {
			h.Fatalf("%s is kept without the downloaded version: %+v", at, done)
		}
		h.remove(at)
	}
	if len(done.Kept) > 0 {
		if done, _ = h.attempt(); len(done.Kept) > 0 {
			h.Fatalf("the repeat keeps %q", done.Kept)
		}
	}
	clear(h.touched)
	h.wantComplete()
}

// put writes a file that was last changed long ago.
func put(dir, at, text string) string {
	name, then := filepath.Join(dir, at), time.Now().Add(-time.Hour)
	ok(0, errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, []byte(text), 0o644), os.Chtimes(name, then, then)))
	return name
}

// begin returns a time that the volume's coarse clock puts after all earlier changes, and not after any later one.
func begin(dir string) time.Time {
	name := put(dir, "clock", "")
	defer os.Remove(name)
	for last := infile.ChangeTime(ok(os.Stat(name))); ; {
		ok(0, os.WriteFile(name, []byte("tick"), 0o644))
		if now := infile.ChangeTime(ok(os.Stat(name))); now.After(last) {
			return now
		}
	}
}

func (h *history) anyPath() (at string) {
	for range 1 + h.IntN(3) {
		at = path.Join(at, string(rune('a'+h.IntN(4))))
	}
	return at
}

// content returns new bytes for a path, often of the size of the earlier ones.
func (h *history) content(at string, earlier []byte) []byte {
	data := slices.Clone(earlier)
	if len(data) == 0 || h.IntN(2) == 0 {
		data = slices.Concat(noise(byte(h.Uint32()), 20+h.IntN(2)*h.IntN(5*chunk)), make([]byte, h.IntN(8)/7*10*chunk))
	}
	copy(data[h.IntN(len(data)-16):], fmt.Sprintf("%016x", h.Uint64()))
	h.homes[string(data)] = at
	return data
}

// next returns another version of a tree, in which files may have become folders and the reverse.
func (h *history) next(tree map[string][]byte) map[string][]byte {
	next := make(map[string][]byte)
	for _, at := range slices.Sorted(maps.Keys(tree)) {
		if next[at] = tree[at]; h.IntN(2) == 0 {
			next[at] = h.content(at, tree[at])
		}
	}
	for range 1 + h.IntN(6) {
		at := h.anyPath()
		maps.DeleteFunc(next, func(p string, _ []byte) bool { return strings.HasPrefix(p, at+"/") || strings.HasPrefix(at, p+"/") })
		if next[at] = h.content(at, nil); h.IntN(8) == 0 {
			next[at] = nil
		}
	}
	return next
}

func (h *history) publish() {
	h.tree = h.next(h.tree)
	h.Log("version", slices.Sorted(maps.Keys(h.tree)))
	for at := range h.tree {
		delete(h.precious, string(h.old[at]))
	}
}

// moment may have an event happen.
func (h *history) moment() error {
	if h.odds == 0 || h.IntN(h.odds) > 2 {
		return nil
	}
	at := h.anyPath()
	if h.IntN(4) > 0 {
		at = slices.Sorted(maps.Keys(h.tree))[h.IntN(len(h.tree))]
	}
	event := []string{"kill", "kill", "full", "chmod", "remove", "write", "write", "write", "rename", "rename"}[h.IntN(10)]
	h.Log(event, at)
	switch name := filepath.Join(h.out, at); event {
	case "kill":
		h.hindered = true
		panic(errKilled)
	case "full":
		if h.hindered = true; *smallDisk == "" {
			return disk.ErrFull
		}
		if f, err := os.OpenFile(filepath.Join(h.dir, "filler"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err == nil {
			defer f.Close()
			for size := 1 << 20; size >= 512; {
				if _, err := f.Write(make([]byte, size)); err != nil {
					size /= 2
				}
			}
		}
		h.odds = 0 // the user cannot save either
	case "chmod":
		h.touched[at] = os.Chmod(name, 0o750) == nil || h.touched[at]
	case "remove":
		h.remove(at)
	default:
		h.save(at, event == "rename")
	}
	return nil
}

func (h *history) remove(at string) {
	if data, err := os.ReadFile(filepath.Join(h.out, at)); err == nil {
		ok(0, os.Remove(filepath.Join(h.out, at)))
		h.precious[string(data)], h.touched[at] = false, true
	}
}

// save writes a file as an editor does: into it, or by a rename.
func (h *history) save(at string, byRename bool) {
	name := filepath.Join(h.out, at)
	earlier, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) || os.MkdirAll(filepath.Dir(name), 0o777) != nil {
		return
	}
	data, temp := h.content(at, earlier), name
	if byRename {
		temp += "~"
	}
	if ok(0, os.WriteFile(temp, data, 0o644)); byRename {
		err := os.Rename(temp, name)
		if err != nil && runtime.GOOS == "windows" { // the download has the file open, and the editor reports that
			ok(0, os.Remove(temp))
			return
		}
		ok(0, err)
	}
	h.precious[string(earlier)], h.precious[string(data)] = false, true
	for ; at != "."; at = path.Dir(at) {
		h.touched[at] = true
	}
}

// attempt downloads in one of the ways, and checks the invariants.
func (h *history) attempt() (done Result, err error) {
	way := ways()[h.IntN(len(ways()))]
	h.hindered = false
	defer func() {
		if cause := recover(); cause == errKilled {
			err = errKilled
			closeOrphans()
		} else if cause != nil {
			panic(cause)
		}
		_ = os.Remove(filepath.Join(h.dir, "filler"))
		h.Logf("%s: %v; kept %q", way, err, done.Kept)
		if err != nil && (!h.hindered || strings.Contains(err.Error(), outfile.StagePrefix)) {
			h.Fatalf("failed: %v", err)
		}
		h.check(done, err)
	}()
	d := download{way: way, layout: h.layout, moment: h.moment}
	if h.odds > 0 && h.IntN(5) == 0 {
		d.limit, h.hindered = 1+h.IntN(6*chunk), true
	}
	o := Options{fault: h.moment}
	if !slices.ContainsFunc(StagesIn(h.out), func(d Unfinished) bool { return d.Ref != "" }) {
		o.Began = h.began // later attempts must take it from the journal
	}
	return d.run(h.T, h.tree, h.out, o)
}

func (h *history) check(done Result, failure error) {
	tags, found := regexp.MustCompile(`\.p2pnode-(new|old)(-\d+)?`), map[string]bool{"": true}
	for _, at := range files(h.T, h.dir) {
		data, err := os.ReadFile(filepath.Join(h.dir, at))
		if strings.Contains(at, outfile.StagePrefix) {
			found[string(data)] = found[string(data)] || failure != nil
			continue
		}
		if found[string(data)] = true; err == nil && len(data) > 0 && "out/"+h.homes[string(data)] != tags.ReplaceAllString(at, "") {
			h.Fatalf("%s has %d bytes of no version of it", at, len(data))
		}
	}
	for data, precious := range h.precious {
		if precious && !found[data] {
			h.Fatalf("the user's %s is lost", h.homes[data])
		}
	}
	for _, at := range done.Kept {
		if !h.touched[at] {
			h.Fatalf("%s is kept, but the user has not touched it: %+v\n%q", at, done, files(h.T, h.out))
		}
	}
}

func (h *history) wantComplete() {
	for at, want := range h.tree {
		if got, err := os.ReadFile(filepath.Join(h.out, at)); (err != nil || !bytes.Equal(got, want)) && !h.touched[at] {
			h.Errorf("%s is not the new version: %v", at, err)
		}
	}
	for _, at := range files(h.T, h.out) {
		_, wanted := h.tree[strings.TrimSuffix(at, newTag)]
		if strings.Contains(at, outfile.StagePrefix) || strings.Contains(at, outfile.TempPrefix) || wanted && strings.HasSuffix(at, newTag) {
			h.Errorf("%s is left", at)
		}
	}
}

func ways() []string { return []string{"tar", "in place", "through the repo"} }

// download is an attempt by a node with an empty repo.
type download struct {
	way    string
	layout layout
	limit  int          // bytes after which the sender is gone; 0 is none
	moment func() error // is called between the steps of the transfer; may be nil
}

func (d download) run(t *testing.T, tree map[string][]byte, out string, o Options) (Result, error) {
	if d.moment == nil {
		d.moment = func() error { return nil }
	}
	sender := blockstore.NewMem()
	root := d.layout.add(t, sender, tree)
	o.Ref, o.InPlace = root.String(), d.way == "in place"
	if d.way == "tar" {
		var a Archive = eventfulTar{d.layout.tar(t, tree), d.moment}
		if d.limit > 0 {
			a = &breaking{Archive: a, left: d.limit, err: errors.New("the sender is gone")}
		}
		return To(out, a, o)
	}
	r := receiverOf(sender)
	r.limit = d.limit
	job := r.start(root, assemble.Options{Update: HasOlder(out)})
	defer job.Close()
	round, err := job.Plan(t.Context())
	if err != nil {
		return Result{}, err
	}
	return Assemble(t.Context(), out, eventfulNode{job, d.moment}, round, o)
}

func (l layout) tar(t *testing.T, tree map[string][]byte) Archive {
	entries, listed := []entry{dirEntry(".")}, make(map[string]bool)
	for _, at := range slices.Sorted(maps.Keys(tree)) {
		for i := range at {
			if at[i] == '/' && !listed[at[:i]] {
				entries, listed[at[:i]] = append(entries, dirEntry(at[:i])), true
			}
		}
		entries = append(entries, entry{name: at, text: string(tree[at]), mode: int64(l.mode), mtime: l.time})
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

type eventfulNode struct {
	assemble.Node
	moment func() error
}

func (n eventfulNode) Reuse(ctx context.Context, olds []assemble.Offer, toRepo bool) ([]bool, error) {
	before := n.moment()
	same, err := n.Node.Reuse(ctx, olds, toRepo)
	return same, errors.Join(before, err, n.moment())
}

func (n eventfulNode) Into(ctx context.Context, parts []assemble.Offer) error {
	return errors.Join(n.moment(), n.Node.Into(ctx, parts), n.moment())
}

func (n eventfulNode) Fetch(ctx context.Context) ([]assemble.Entry, error) {
	before := n.moment()
	tree, err := n.Node.Fetch(ctx)
	return tree, errors.Join(before, err, n.moment())
}
