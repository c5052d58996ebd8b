package kubo_test

import (
	"context"
	"encoding/base32"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gofrs/flock"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/kubo"
	"github.com/p2pnode/p2pnode/kubo/internal/mfs"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// Kubo 0.43 made testdata/kubo. Its keys were never used elsewhere.
const (
	site    = "QmSSqQDRxzV6K2GYEnMSP1sgmhzznBqNaqPwivwPJvTDYj"                 // pinned as "site"
	index   = "QmUaJdzFEkWcUUrxRV691wBHMf1pLePixoHvcRe9CWqL6k"                 // a file in it: "<p>hello\n"
	linker  = "bafyreibweyr6yqo4dtvbtricxmknhxr2dd2utngqugslnjtwfhytx4sbfq"    // dag-cbor that links to site
	direct  = "bafyreiaen3ojuh4vjll7tvrcrlftjgcy2pjo7y5str7kyjjetkwrdgayv4"    // pinned directly; its link leads nowhere
	outside = "QmVERKoFbc4ciRZwFYzZCd9sQtxJUpk48zPRBeQq3CfE99"                 // outside.txt, added with --nocopy
	empty   = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"                 // the empty folder, which ipfs init pins
	loose   = "QmcvtY8o9saU9JuX5q2vKwxBMwV2ebPK25UwfZBuohBtyS"                 // not pinned
	mfsRoot = "QmeAUiYHK6qsC8M2KS7QrQ4QFDntJpSibs5b9mP1HE6h1d"                 // holds /notes/today
	blog    = "k51qzi5uqu5dg6w8rnreaukqoxlqy6zrfub5xgi1ccloa40d8cavjn5zh18emv" // the key "blog", published twice
)

// move is a copy of the Kubo repo, and an empty node.
type move struct {
	t        *testing.T
	kubo     string
	node     *node.Node
	problems []string
	progress func(kubo.Progress)
}

func newMove(t *testing.T) *move {
	home := t.TempDir()
	m := &move{t: t, kubo: filepath.Join(home, "kubo"), progress: func(kubo.Progress) {}}
	must.Succeed(m.t, os.CopyFS(home, os.DirFS("testdata")))
	var err error
	m.node, err = node.Open(t.Context(), node.Options{Offline: true})
	must.Succeed(m.t, err)
	t.Cleanup(func() { m.node.Close() })
	return m
}

func (m *move) try(ctx context.Context, scope kubo.Scope) (kubo.Result, error) {
	from, err := kubo.OpenRepo(m.kubo)
	if err != nil {
		return kubo.Result{}, err
	}
	defer from.Close()
	m.problems = nil
	plan, err := from.Prepare(ctx, m.node, kubo.ImportOptions{Scope: scope, Progress: m.progress,
		Problem: func(p kubo.Problem) { m.problems = append(m.problems, p.Kind+" "+p.Cid+p.Name+": "+p.Cause) }})
	if err != nil {
		return kubo.Result{}, err
	}
	return plan.Run(ctx, m.node)
}

// run imports, and checks that the problems begin with the given texts.
func (m *move) run(scope kubo.Scope, problems ...string) kubo.Result {
	m.t.Helper()
	r, err := m.try(m.t.Context(), scope)
	must.Succeed(m.t, err)
	slices.Sort(m.problems)
	if !slices.EqualFunc(m.problems, problems, strings.HasPrefix) || r.Problems != len(problems) {
		m.t.Fatalf("the problems are\n%s\nwant %q", strings.Join(m.problems, "\n"), problems)
	}
	return r
}

func (m *move) pins() map[string]string {
	pins := make(map[string]string)
	for p, err := range m.node.Pins(m.t.Context()) {
		must.Succeed(m.t, err)
		if pins[p.Cid.String()] = p.Name; p.Direct {
			pins[p.Cid.String()] += " only"
		}
	}
	return pins
}

func (m *move) hasAllPins() {
	m.t.Helper()
	if got, want := m.pins(), map[string]string{site: "site", linker: "ünï cbor", direct: "direct only", outside: "", empty: ""}; !maps.Equal(got, want) {
		m.t.Errorf("the pins are %v, want %v", got, want)
	}
}

func (m *move) has(c string) bool {
	_, err := m.node.Local().Get(m.t.Context(), cid.MustParse(c))
	return err == nil
}

func (m *move) fileOf(c string) string {
	name := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(cid.MustParse(c).Hash())
	return filepath.Join(m.kubo, "blocks", name[len(name)-3:len(name)-1], name+".data")
}

func (m *move) write(name, text string) {
	must.Succeed(m.t, os.WriteFile(filepath.Join(m.kubo, name), []byte(text), 0o600))
}

func TestEverythingArrivesOnce(t *testing.T) {
	m := newMove(t)
	r := m.run(kubo.AllBlocks)
	if r.Blocks != 20 || r.Pins != 5 || r.Keys != 1 || r.Names != 2 || !m.has(loose) || *r.MFS != (kubo.MFS{Cid: mfsRoot, Path: "/"}) {
		t.Errorf("the result is %+v with %+v", r, r.MFS)
	}
	m.hasAllPins()
	if r = m.run(kubo.AllBlocks); r.Blocks != 0 || r.Pins != 0 || r.PinsPresent != 5 || r.MFS.Path != "/" {
		t.Errorf("the second result is %+v with %+v", r, r.MFS)
	}
	_, err := m.node.GC(t.Context(), node.GCOptions{})
	must.Succeed(m.t, err)
	if e, err := mfs.New(m.node).Stat(t.Context(), "/notes/today"); err != nil || e.Size != 5 {
		t.Errorf("the file in MFS is %+v, %v", e, err)
	}
	record, err := m.node.PublishName(t.Context(), "/ipfs/"+index, node.PublishOptions{Key: "blog"})
	if err != nil || record.Name != blog || record.Sequence != 2 {
		t.Errorf("the next record is %+v, %v; want the sequence number 2", record, err)
	}
}

func TestScopes(t *testing.T) {
	m := newMove(t)
	if r := m.run(kubo.NoBlocks); r.Blocks != 0 || r.Keys != 1 || len(m.pins()) != 0 {
		t.Errorf("without content the result is %+v", r)
	}
	var last kubo.Progress
	m.progress = func(p kubo.Progress) { last = p }
	if r := m.run(kubo.RootedBlocks); m.has(loose) || last != (kubo.Progress{Bytes: r.Bytes, TotalBytes: r.Bytes, Pins: 5, TotalPins: 5}) {
		t.Errorf("without unpinned blocks the result is %+v after %+v", r, last)
	}
	m.hasAllPins()
}

// A block that lies only in a user's file needs room like any other, and must not take it before the check.
func TestPrepareCopiesNoBlockInPlace(t *testing.T) {
	m := newMove(t)
	path := filepath.Join(t.TempDir(), "index.html")
	must.Succeed(m.t, os.WriteFile(path, []byte("<p>hello\n"), 0o600))
	file, err := os.Open(path)
	must.Succeed(m.t, err)
	defer file.Close()
	added, err := m.node.Add(t.Context(), file, node.AddOptions{InPlace: true, Profile: build.V0_2015})
	must.Succeed(m.t, err)
	if added.Cid.String() != index {
		t.Fatalf("the file is %s, which Kubo lacks", added.Cid)
	}

	from, err := kubo.OpenRepo(m.kubo)
	must.Succeed(m.t, err)
	defer from.Close()
	plan, err := from.Prepare(t.Context(), m.node, kubo.ImportOptions{Progress: m.progress, Problem: func(p kubo.Problem) { t.Error(p) }})
	must.Succeed(m.t, err)
	if files, err := m.node.InPlace(t.Context(), added.Cid); err != nil || files.Files != 1 || files.Copied != 0 {
		t.Errorf("after Prepare the file is %+v, %v; want it in place alone", files, err)
	}

	r, err := plan.Run(t.Context(), m.node)
	must.Succeed(m.t, err)
	if files, err := m.node.InPlace(t.Context(), added.Cid); err != nil || files.Copied == 0 || r.Blocks != 20 {
		t.Errorf("after %d blocks the file is %+v, %v; want 20 blocks and a copy", r.Blocks, files, err)
	}
}

func TestAnInterruptedImportContinues(t *testing.T) {
	m := newMove(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.progress = func(p kubo.Progress) {
		if p.Pins == 2 {
			cancel()
		}
	}
	if _, err := m.try(ctx, kubo.AllBlocks); !errors.Is(err, context.Canceled) || len(m.problems) > 0 {
		t.Fatalf("the interruption gave %v and %q", err, m.problems)
	}
	if r := m.run(kubo.AllBlocks); r.Pins != 3 || r.PinsPresent != 2 {
		t.Errorf("the result is %+v", r)
	}
	m.hasAllPins()
}

func TestDamageIsNamedAndNoPrivateBlockRepairsIt(t *testing.T) {
	m := newMove(t)
	must.Succeed(m.t, errors.Join(os.WriteFile(m.fileOf(index), []byte("rot"), 0o600), os.Remove(filepath.Join(m.kubo, "..", "outside.txt"))))
	add := func(o node.AddOptions) {
		o.Profile = build.V0_2015
		_, err := m.node.Add(t.Context(), strings.NewReader("<p>hello\n"), o)
		must.Succeed(m.t, err)
	}
	add(node.AddOptions{Share: new(node.ShareOptions)})
	m.run(kubo.AllBlocks, "block "+index+": "+m.fileOf(index), "block bafk", "block bafk",
		"pin "+site+"site: incomplete", "pin "+outside+": incomplete, so not pinned; missing or damaged blocks: 2; the first: added with --nocopy", "pin "+linker)
	if pins := m.pins(); len(pins) != 2 || !m.has(site) {
		t.Errorf("the pins are %v, and the rest of the site is here: %t", pins, m.has(site))
	}
	add(node.AddOptions{})
	if m.run(kubo.AllBlocks, "block", "block", "pin "+outside); m.pins()[site] != "site" {
		t.Error("a public copy did not complete the pin")
	}
}

func TestNothingOfTheNodeIsReplaced(t *testing.T) {
	m := newMove(t)
	files := mfs.New(m.node)
	_, keyErr := m.node.GenerateKey(t.Context(), "blog", node.KeyOptions{})
	must.Succeed(m.t, errors.Join(keyErr, files.Mkdir(t.Context(), "/notes", false, nil)))
	for range 2 {
		if r := m.run(kubo.AllBlocks, "key blog"); r.MFS.Path != "/kubo-"+mfsRoot {
			t.Errorf("MFS is at %s", r.MFS.Path)
		}
	}
	if entries, err := files.List(t.Context(), "/", false); err != nil || len(entries) != 2 {
		t.Errorf("MFS has %v, %v", entries, err)
	}
}

func TestRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*move)
		want    error
	}{
		"no repo":   {func(m *move) { m.kubo = filepath.Join(m.kubo, "config") }, kubo.ErrNoRepo},
		"too new":   {func(m *move) { m.write("version", "19\n") }, kubo.ErrVersion},
		"too old":   {func(m *move) { m.write("version", "11\n") }, kubo.ErrVersion},
		"in pebble": {func(m *move) { m.write("datastore_spec", `{"path":"pebbleds","type":"pebbleds"}`) }, kubo.ErrStore},
		"running": {func(m *move) {
			lock := flock.New(filepath.Join(m.kubo, "datastore", "LOCK"))
			must.Succeed(m.t, lock.Lock())
			m.t.Cleanup(func() { lock.Close() })
		}, kubo.ErrRunning},
		"too large": {func(m *move) {
			m.node.Close()
			var err error
			m.node, err = node.Open(m.t.Context(), node.Options{Repo: filepath.Join(m.kubo, "..", "ours"), Offline: true, StorageMax: node.StorageMaxMin})
			must.Succeed(m.t, err)
			for i := range 200 { // sparse files: the check reads none
				c, _ := cid.MustParse(index).Prefix().Sum([]byte{byte(i)})
				name := m.fileOf(c.String())
				must.Succeed(m.t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600), os.Truncate(name, 2<<20)))
			}
		}, disk.ErrLimit},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMove(t)
			c.prepare(m)
			if _, err := m.try(t.Context(), kubo.AllBlocks); !errors.Is(err, c.want) || m.has(site) {
				t.Errorf("got %v, want %v before a block is copied", err, c.want)
			}
		})
	}
}

func TestATornLogIsReported(t *testing.T) {
	m := newMove(t)
	m.write("datastore/000045.log", "\x01\x02\x03\x04\x20\x00\x01half a record")
	m.run(kubo.AllBlocks, "state")
	m.hasAllPins()
}
