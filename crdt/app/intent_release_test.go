package app

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// With -histories.release, one device of each history runs release 0.6.0. The files of this test are compiled into that
// release's package app, and the resulting process verifies, merges, reads and edits the device's commits.
var (
	releaseSource = flag.String("histories.release", "", "the absolute path of the source of release 0.6.0, which one device then runs")
	releaseServes = flag.Bool("histories.serve", false, "be the device of -histories.release")
)

// A releaseJob is a device's commits, and all that its next edit depends on.
type releaseJob struct {
	Blocks                      [][]byte
	Heads                       []crdt.Head
	Key                         ed25519.PrivateKey
	Family                      string
	Type, Number, Clock, Serial int
	Random                      []byte
	Inserted                    []string // the keys whose insertion it has seen
	Seed                        uint64
	Edits                       bool
}

// A releaseResult is the document before the edit, and the edit's commits.
type releaseResult struct {
	Dump   []byte
	Shows  string
	Blocks [][]byte
	Heads  []crdt.Head
}

type release struct {
	jobs    *json.Encoder
	results *json.Decoder
}

// startRelease returns nil without -histories.release.
func startRelease(t *testing.T) *release {
	return startReleaseAs(t, *releaseSource, "TestServeAsRelease")
}

// startReleaseAs compiles the shared files of these tests and some more into a release, and has it run one test. It
// returns nil if there is no source.
func startReleaseAs(t *testing.T, source, test string, more ...string) *release {
	if source == "" {
		return nil
	}
	check := (&bareDoc{t: t}).check
	dir, pkg := t.TempDir(), filepath.Join(source, "crdt", "app")
	replace := make(map[string]string)
	theirs, err := filepath.Glob(filepath.Join(pkg, "*_test.go"))
	check(err)
	for _, path := range theirs {
		replace[path] = ""
	}
	for _, name := range append(more, "bare", "intent", "intent_types", "intent_rules", "intent_release") {
		name += "_test.go"
		text, err := os.ReadFile(name)
		check(err)
		replace[filepath.Join(pkg, name)] = filepath.Join(dir, name)
		check(os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	kit, err := filepath.Abs("../../internal/testbed/testbed.go") // the shared files need today's
	check(err)
	replace[filepath.Join(source, "internal", "testbed", "testbed.go")] = kit
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	check(err)
	check(os.WriteFile(filepath.Join(dir, "overlay"), overlay, 0o600))
	binary := filepath.Join(dir, "release.exe")
	build := exec.CommandContext(t.Context(), "go", "test", "-C", pkg, "-c", "-vet=off", "-overlay", filepath.Join(dir, "overlay"), "-o", binary)
	build.Stderr = os.Stderr
	check(build.Run())

	cmd := exec.Command(binary, "-test.run=^"+test+"$", "-histories.serve")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	check(err)
	out, err := cmd.StdoutPipe()
	check(err)
	check(cmd.Start())
	t.Cleanup(func() { check(in.Close()); check(cmd.Wait()) })
	return &release{json.NewEncoder(in), json.NewDecoder(out)}
}

// askRelease has the release read a device's commits, and perhaps make the edit that the history would make next.
func (h *history) askRelease(d *versioned, edits bool) (result releaseResult) {
	job := releaseJob{Key: d.key, Family: h.name, Type: slices.Index(h.types, d.holder), Number: d.number, Clock: h.clock, Serial: h.serial, Seed: h.seed, Edits: edits}
	job.Blocks, job.Heads = d.export(d.applied)
	job.Random, _ = h.source.MarshalBinary()
	for _, in := range intents(h.intents).of(inserts) {
		if d.seen>>in.number&1 == 1 {
			job.Inserted = append(job.Inserted, in.key)
		}
	}
	d.check(h.release.jobs.Encode(job))
	d.check(h.release.results.Decode(&result))
	if !bytes.Equal(result.Dump, d.Dump()) {
		d.t.Fatalf("seed %d: the release computes another state", h.seed)
	}
	if shows := h.shownOn(d); result.Shows != shows {
		d.t.Errorf("seed %d, %s: the release shows %.300s instead of %.300s\n%s", h.seed, h.name, result.Shows, shows, strings.Join(h.story, "\n"))
	}
	return result
}

// editInRelease is edit for the device that runs the release. Here f only records the intents.
func (h *history) editInRelease(d *versioned, f func(reflect.Value)) {
	result := h.askRelease(d, true)
	_, _, v := d.read(docOf(d.holder))
	f(v)
	d.receive(d.store(result.Blocks), result.Heads)
}

// shownOn describes the elements that a device shows.
func (h *history) shownOn(d *versioned) string {
	_, _, v := d.read(docOf(d.holder))
	var list []string
	for _, e := range h.entries(through(v.Field(0))) {
		text, err := json.Marshal(e.value.Interface())
		d.check(err)
		list = append(list, e.key+string(text))
	}
	return strings.Join(list, " ")
}

func (d *bareDoc) export(ids []commit.ID) (blocks [][]byte, heads []crdt.Head) {
	for _, id := range ids {
		blocks = append(blocks, d.blocks[id].RawData())
	}
	heads, err := d.Heads()
	d.check(err)
	return blocks, heads
}

func (d *bareDoc) store(blocks [][]byte) (ids []commit.ID) {
	for _, data := range blocks {
		b, err := commit.Block(data)
		d.check(err)
		id, _ := commit.IDOf(b.Cid())
		d.blocks[id], ids = b, append(ids, id)
	}
	return ids
}

func TestServeAsRelease(t *testing.T) {
	if !*releaseServes {
		t.Skip("TestIntentAcrossVersions runs it")
	}
	all := families()
	for jobs := json.NewDecoder(os.Stdin); jobs.More(); {
		var job releaseJob
		d := &versioned{bareDoc: &bareDoc{t: t, blocks: make(blockMap)}, seen: 1}
		d.check(jobs.Decode(&job))
		cryptotest.SetGlobalRandom(t, ^(job.Seed<<8 | uint64(job.Clock)))
		h := &history{source: new(rand.PCG), clock: job.Clock - 1, serial: job.Serial}
		d.check(h.source.UnmarshalBinary(job.Random))
		h.rng, h.family = rand.New(h.source), all[slices.IndexFunc(all, func(f family) bool { return f.name == job.Family })]
		for _, key := range job.Inserted {
			h.intents = append(h.intents, &intent{verb: inserts, key: key})
		}
		ids := d.store(job.Blocks)
		d.key, d.number, d.holder = job.Key, job.Number, h.types[job.Type]
		d.Doc = crdt.New(ids[0], commit.AuthorOf(d.key), d.blocks)
		d.Deltas()
		d.receive(ids, job.Heads)
		result := releaseResult{Dump: d.Dump(), Shows: h.shownOn(d)}
		if job.Edits {
			h.edit(d)
			result.Blocks, result.Heads = d.export(d.applied[len(ids):])
		}
		d.check(json.NewEncoder(os.Stdout).Encode(result))
	}
}
