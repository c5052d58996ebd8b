package p2pnode

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/p2pnode/p2pnode/"

// arrows lists, for each package, the packages of this module it may import.
// Floors are set apart by blank lines; an arrow never points up or sideways,
// but a folder may import its own children.
var arrows = map[string][]string{
	"internal/ctxio":       {},
	"internal/diff":        {},
	"internal/errno":       {},
	"internal/infile":      {"directio"},
	"internal/textfile":    {},
	"internal/ignore":      {"internal/textfile"},
	"internal/lifetime":    {},
	"internal/quantity":    {},
	"internal/ranked":      {},
	"internal/docitem":     {},
	"internal/terminal":    {},
	"internal/fdpass":      {},
	"block/internal/lanes": {},

	"block":                  {"block/internal/lanes"},
	"directio":               {},
	"internal/outfile":       {"directio", "internal/errno"},
	"blockstore/disk/volume": {},
	"exchange/alarm":         {},
	"exchange/flow":          {},
	"exchange/frame":         {"block"},
	"internal/bitrate":       {"internal/quantity"},
	"internal/suggest":       {},
	"internal/cause":         {"internal/errno"},
	"internal/redial":        {"internal/cause"},
	"internal/handshake":     {},
	"internal/meeting":       {},
	"internal/reach/portmap": {},
	"internal/reach":         {"internal/reach/portmap"},
	"internal/standing":      {},
	"internal/ticket":        {},
	"internal/proxyws":       {},
	"internal/carrier":       {},

	"internal/car":              {"block"},
	"dht/keyspace":              {},
	"dht/prompt":                {},
	"unixfs":                    {"block", "unixfs/codec", "unixfs/shard"},
	"unixfs/codec":              {"block"},
	"unixfs/shard":              {"block"},
	"blockstore":                {"block"},
	"blockstore/disk/badgerdb":  {"blockstore/disk/volume"},
	"blockstore/disk/segment":   {"internal/car", "block", "directio", "blockstore/disk/volume"},
	"exchange/wire":             {"block"},
	"exchange/swap":             {"block", "exchange/alarm", "exchange/flow", "exchange/internal/upload", "exchange/internal/source", "exchange/internal/machine"},
	"exchange/skeleton":         {},
	"exchange/internal/upload":  {"exchange/alarm", "exchange/flow"},
	"exchange/internal/script":  {},
	"exchange/internal/machine": {},
	"exchange/internal/source":  {"exchange/alarm", "exchange/flow"},
	"exchange/swarm":            {"block", "exchange/alarm", "exchange/flow", "exchange/frame", "exchange/internal/upload", "exchange/internal/source", "exchange/internal/machine"},
	"crdt/causal":               {},
	"crdt/internal/batch":       {},
	"crdt/commit":               {"block", "crdt/internal/batch", "crdt/pack"},
	"crdt/rope":                 {},
	"crdt/pack":                 {},
	"crdt/internal/horizon":     {"crdt/causal", "crdt/commit"},
	"crdt/internal/authority":   {"block", "crdt/commit"},
	"crdt/internal/seal":        {"crdt/commit"},
	"crdt/sequence":             {"crdt/causal", "crdt/pack"},

	"internal/extract":       {"block", "blockstore/disk/volume", "internal/assemble", "internal/errno", "internal/infile", "internal/outfile", "unixfs", "unixfs/codec"},
	"unixfs/build":           {"block", "unixfs", "unixfs/codec", "unixfs/shard"},
	"crdt":                   {"block", "crdt/causal", "crdt/commit", "crdt/internal/authority", "crdt/internal/horizon", "crdt/internal/seal", "crdt/pack", "crdt/rope", "crdt/sequence", "internal/diff", "internal/docitem"},
	"crdt/crdttest":          {"block", "crdt", "crdt/commit"},
	"crdt/archive":           {"internal/car", "block", "crdt", "crdt/commit"},
	"crdt/internal/store":    {"block", "crdt", "crdt/commit"},
	"crdt/internal/keep":     {"block", "crdt/commit", "crdt/internal/authority", "crdt/pack"},
	"crdt/internal/mesh":     {"crdt/commit", "crdt/wire"},
	"crdt/reconcile":         {"crdt/commit"},
	"crdt/wire":              {"block", "crdt", "crdt/commit", "crdt/reconcile"},
	"blockstore/storetest":   {"block", "blockstore"},
	"blockstore/disk/index":  {"blockstore/disk/badgerdb"},
	"blockstore/disk":        {"internal/car", "block", "blockstore", "blockstore/disk/index", "blockstore/disk/segment", "blockstore/disk/volume"},
	"dht/internal/addrbook":  {"dht/keyspace"},
	"dht":                    {"dht/internal/addrbook", "dht/keyspace", "dht/prompt"},
	"exchange":               {"block", "blockstore", "exchange/flow", "exchange/frame", "exchange/internal/upload", "exchange/skeleton", "exchange/swap", "exchange/swarm", "exchange/wire", "internal/cause", "internal/redial"},
	"internal/docvalue":      {"crdt", "crdt/commit", "internal/diff", "internal/docitem", "internal/ranked"},
	"crdt/internal/presence": {"crdt/commit", "crdt/wire"},
	"internal/logs":          {},
	"internal/inplace":       {"block", "blockstore", "directio", "internal/infile", "unixfs/codec"},
	"internal/assemble":      {"block", "blockstore", "exchange", "internal/download", "internal/errno", "internal/inplace", "internal/lifetime", "internal/outfile", "unixfs", "unixfs/codec"},
	"internal/otlp":          {},
	"internal/tracing":       {},
	"gossip":                 {"internal/meeting", "internal/lifetime"},
	"crdt/replica":           {"block", "crdt", "crdt/archive", "crdt/commit", "crdt/internal/authority", "crdt/internal/keep", "crdt/internal/mesh", "crdt/internal/presence", "crdt/internal/store", "crdt/reconcile", "crdt/wire", "internal/cause", "internal/ctxio", "internal/lifetime", "internal/redial", "internal/ticket"},
	"crdt/datastore":         {"crdt", "crdt/commit", "crdt/replica"}, // above it, and no part of a node

	"internal/mirror":         {"crdt", "crdt/commit", "crdt/replica", "internal/docvalue"},
	"internal/mirrorcache":    {"crdt/commit", "crdt/replica", "internal/mirror"},
	"internal/retain":         {"block", "blockstore", "blockstore/disk", "internal/inplace", "unixfs/codec"},
	"internal/repo":           {"blockstore/disk/badgerdb", "blockstore/disk/volume", "internal/errno", "internal/outfile"},
	"internal/pin":            {"internal/retain"},
	"internal/download":       {"internal/lifetime", "internal/retain"},
	"internal/access":         {"block", "blockstore", "internal/retain", "unixfs/codec"},
	"internal/share":          {"blockstore/disk", "internal/retain", "internal/ticket"},
	"internal/route":          {"internal/cause", "internal/reach", "internal/ticket"},
	"internal/holders":        {"block", "blockstore", "exchange", "internal/access", "internal/cause", "internal/lifetime", "internal/redial", "internal/retain", "internal/share", "internal/ticket", "unixfs/codec"},
	"internal/internet":       {"crdt/commit", "crdt/replica", "crdt/wire", "dht", "gossip", "internal/reach", "internal/redial"},
	"internal/backup":         {"block", "blockstore/disk", "blockstore/disk/badgerdb", "blockstore/disk/segment", "blockstore/disk/volume", "crdt/replica", "internal/access", "internal/car", "internal/ctxio", "internal/inplace", "internal/names", "internal/outfile", "internal/pin", "internal/repo", "internal/retain", "unixfs/codec"},
	"internal/p2phost":        {"crdt/replica", "dht", "exchange", "internal/carrier", "internal/cause", "internal/errno", "internal/handshake", "internal/proxyws", "internal/reach", "internal/redial", "internal/standing"},
	"internal/doctor":         {"block", "blockstore/disk", "dht", "exchange", "internal/cause", "internal/download", "internal/inplace", "internal/p2phost", "internal/reach", "internal/retain", "internal/route", "internal/standing", "internal/ticket", "unixfs"},
	"internal/attach":         {"block", "crdt/commit", "crdt/replica", "exchange", "internal/access", "internal/lifetime", "internal/redial", "internal/retain", "unixfs", "unixfs/codec"},
	"internal/attach/agefile": {"crdt/commit"},
	"internal/names":          {"internal/textfile"},
	"internal/mfsroot":        {"internal/retain"},
	"exchange/exchangetest":   {"block", "exchange/flow", "exchange/frame", "exchange/internal/upload", "exchange/swap", "exchange/swarm"},
	"internal/kuborepo":       {"block", "internal/errno", "internal/textfile"},
	"internal/delegated":      {"block"},
	"internal/denylist":       {"internal/textfile"},
	"internal/published":      {"block", "internal/lifetime", "internal/retain", "unixfs/codec"},
	"internal/topics":         {"gossip"},
	"internal/scan":           {"block", "internal/ctxio", "internal/ignore", "internal/infile", "internal/outfile", "internal/repo", "unixfs/build"},

	"node": {"block", "blockstore", "blockstore/disk", "crdt/commit", "crdt/replica", "dht", "exchange", "gossip", "internal/access", "internal/assemble", "internal/attach", "internal/attach/agefile", "internal/backup", "internal/car", "internal/carrier", "internal/cause", "internal/ctxio", "internal/delegated", "internal/denylist", "internal/doctor", "internal/download", "internal/errno", "internal/handshake", "internal/holders", "internal/inplace", "internal/internet", "internal/lifetime", "internal/logs", "internal/mfsroot", "internal/names", "internal/p2phost", "internal/pin", "internal/published", "internal/reach", "internal/redial", "internal/repo", "internal/retain", "internal/route", "internal/share", "internal/standing", "internal/ticket", "internal/topics", "internal/tracing", "unixfs", "unixfs/build", "unixfs/codec"},

	"crdt/app":             {"crdt", "crdt/commit", "crdt/replica", "internal/docvalue", "internal/lifetime", "internal/mirror", "node"},
	"gateway":              {"block", "internal/car", "internal/errno", "internal/textfile", "unixfs", "unixfs/codec"},
	"internal/app/metrics": {"node", "blockstore/disk", "crdt/replica", "dht", "exchange", "gossip"},
	"control":              {"block", "blockstore/disk", "blockstore/disk/badgerdb", "crdt", "crdt/archive", "crdt/commit", "crdt/replica", "dht", "exchange", "gossip", "internal/assemble", "internal/ctxio", "internal/docvalue", "internal/errno", "internal/fdpass", "internal/infile", "internal/inplace", "internal/mirror", "internal/mirrorcache", "internal/outfile", "internal/redial", "internal/repo", "internal/retain", "internal/terminal", "internal/ticket", "internal/tracing", "node", "unixfs", "unixfs/build", "unixfs/codec"}, // names the errors of all
	"internal/kuborpc":     {"block", "exchange", "internal/car", "internal/mfs", "internal/quantity", "node", "unixfs", "unixfs/build", "unixfs/codec"},
	"internal/mfs":         {"block", "internal/ranked", "internal/retain", "node", "unixfs", "unixfs/codec", "unixfs/shard"},
	"internal/kuboimport":  {"block", "blockstore/disk", "internal/denylist", "internal/kuborepo", "internal/kuborpc", "internal/mfs", "internal/outfile", "node", "unixfs", "unixfs/build", "unixfs/codec"},
	"internal/routingapi":  {"node", "unixfs"},
	"internal/ui":          {"control", "crdt", "crdt/replica", "internal/diff", "internal/docvalue", "internal/extract", "internal/mirror", "internal/mirrorcache", "internal/redial", "internal/scan", "internal/ticket", "node", "unixfs"},
	"internal/app/config":  {"gateway", "internal/bitrate", "internal/delegated", "internal/kuborpc", "internal/outfile", "internal/quantity", "internal/suggest", "internal/textfile", "node", "unixfs/build"},
	"cmd/p2pnode":          {"block", "control", "crdt/replica", "dht", "gateway", "internal/app/config", "internal/app/metrics", "internal/assemble", "internal/bitrate", "internal/delegated", "internal/errno", "internal/extract", "internal/ignore", "internal/infile", "internal/kuboimport", "internal/kuborepo", "internal/kuborpc", "internal/logs", "internal/names", "internal/otlp", "internal/outfile", "internal/quantity", "internal/redial", "internal/repo", "internal/route", "internal/routingapi", "internal/scan", "internal/suggest", "internal/terminal", "internal/textfile", "internal/ticket", "internal/tracing", "internal/ui", "node", "unixfs"},

	"examples/board":     {"crdt/app"},
	"examples/actors":    {"crdt/app"},
	"examples/kv":        {"crdt/app"},
	"examples/notes":     {"crdt/app"},
	"examples/saga":      {"crdt/app"},
	"examples/bank":      {"node", "crdt", "crdt/commit", "crdt/replica"},
	"examples/cqrs":      {"node", "crdt", "crdt/commit", "crdt/replica"},
	"examples/wordcount": {"node", "crdt", "crdt/commit", "crdt/replica", "unixfs"},
}

// open packages may import everything below them.
var open = []string{"testground", "internal/testbed"}

// doors lists the packages through which a heavy dependency enters. A path that
// ends in "$" stands for that package alone, any other for all below it too.
var doors = map[string][]string{
	"filippo.io/age":                      {"internal/attach/agefile"},
	"filippo.io/edwards25519":             {"crdt/internal/batch"},
	"github.com/minio/sha256-simd":        {"block/internal/lanes"},
	"github.com/ipfs/boxo":                {"gateway", "internal/mfs", "internal/names", "internal/kuborpc", "internal/routingapi"},
	"github.com/dgraph-io/badger":         {"blockstore/disk/badgerdb", "blockstore/disk/index", "internal/repo"},
	"github.com/libp2p/go-libp2p$":        {"internal/p2phost", "node"}, // libp2p.New, and the type of its options
	"github.com/libp2p/go-libp2p-kad-dht": {"dht"},
	"github.com/libp2p/go-libp2p-pubsub":  {"gossip"},
	"github.com/ipld/go-car":              {}, // the oracle of internal/car
	"go.opentelemetry.io/otel/sdk":        {"internal/otlp"},
	"github.com/aymanbagabas/go-udiff":    {"internal/diff"},
	"github.com/huin/goupnp":              {"internal/reach/portmap"},
	"github.com/jackpal/go-nat-pmp":       {"internal/reach/portmap"},
	"github.com/syndtr/goleveldb":         {"internal/kuborepo"},
	"github.com/spf13/cobra":              {"cmd/p2pnode"},
}

// pure packages hold protocol logic: they start no goroutine and read no clock,
// so that a script or a seed decides everything they do. unixfs and its builder
// read no clock either, but keep Gets in flight and hash on all cores.
var (
	noGoroutines = []string{"block/internal/lanes", "internal/diff", "internal/ranked", "internal/docvalue", "crdt/internal/batch", "crdt/internal/presence", "block", "blockstore", "internal/ticket", "unixfs/codec", "unixfs/shard", "exchange/wire", "exchange/swap", "exchange/swarm", "exchange/exchangetest", "exchange/internal/machine", "exchange/internal/source", "exchange/internal/upload", "exchange/skeleton", "exchange/alarm", "exchange/flow", "exchange/frame", "internal/meeting", "dht/keyspace", "dht/internal/addrbook", "crdt/causal", "crdt/internal/authority", "crdt/internal/horizon", "crdt/internal/mesh", "crdt/internal/seal", "crdt/sequence", "crdt/rope", "crdt/pack", "crdt/commit", "crdt", "crdt/crdttest", "crdt/archive", "crdt/reconcile", "crdt/wire"}
	noClock      = append([]string{"unixfs", "unixfs/build"}, noGoroutines...)
)

const (
	functionLinesMax = 70
	fileLinesMax     = 400 // of tests too
)

func TestHouse(t *testing.T) {
	docs := make(map[string][]string) // folder -> files with a package comment
	seen := make(map[string]bool)
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return skip(path)
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if lines := strings.Count(string(text), "\n"); lines > fileLinesMax {
			t.Errorf("%s has %d lines; the limit is %d", path, lines, fileLinesMax)
		}
		if strings.HasSuffix(path, "_test.go") {
			return nil
		}
		pkg := filepath.ToSlash(filepath.Dir(path))
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, path, text, parser.SkipObjectResolution|parser.ParseComments)
		if err != nil {
			return err
		}
		seen[pkg] = true
		if f.Doc != nil {
			docs[pkg] = append(docs[pkg], path)
		}
		if pkg != "." {
			checkImports(t, path, pkg, f)
			checkCode(t, path, pkg, fset, f)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for pkg := range seen {
		if len(docs[pkg]) != 1 {
			t.Errorf("%s: %d files have a package comment, want one: %v", pkg, len(docs[pkg]), docs[pkg])
		}
	}
	for pkg := range arrows {
		if !seen[pkg] {
			t.Errorf("%s: on the plan, but not there", pkg)
		}
	}
}

// skip leaves out folders that are no part of this module.
func skip(dir string) error {
	if dir == "." {
		return nil
	}
	if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
		return filepath.SkipDir
	}
	if base := filepath.Base(dir); base == "testdata" || strings.HasPrefix(base, ".") {
		return filepath.SkipDir
	}
	return nil
}

func checkImports(t *testing.T, path, pkg string, f *ast.File) {
	t.Helper()
	allowed, planned := arrows[pkg]
	free := slices.ContainsFunc(open, func(p string) bool { return pkg == p || strings.HasPrefix(pkg, p+"/") })
	if !planned && !free {
		t.Errorf("%s: package %s is not on the plan", path, pkg)
		return
	}
	for _, im := range f.Imports {
		p := strings.Trim(im.Path.Value, `"`)
		if to, ok := strings.CutPrefix(p, module); ok && !free && !slices.Contains(allowed, to) {
			t.Errorf("%s: no arrow from %s to %s", path, pkg, to)
		}
		for dep, through := range doors {
			name, exact := strings.CutSuffix(dep, "$")
			enters := p == name || !exact && strings.HasPrefix(p, name+"/")
			if enters && !free && !slices.Contains(through, pkg) {
				t.Errorf("%s: %s enters only through %v", path, dep, through)
			}
		}
	}
}

func checkCode(t *testing.T, path, pkg string, fset *token.FileSet, f *ast.File) {
	t.Helper()
	at := func(n ast.Node) token.Position { return fset.Position(n.Pos()) }
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if lines := fset.Position(n.End()).Line - at(n).Line + 1; lines > functionLinesMax {
				t.Errorf("%s: %s has %d lines; the limit is %d", at(n), n.Name.Name, lines, functionLinesMax)
			}
			if n.Recv == nil && n.Name.Name == "init" {
				t.Errorf("%s: no init functions", at(n))
			}
		case *ast.GoStmt:
			if slices.Contains(noGoroutines, pkg) {
				t.Errorf("%s: go statement in a pure package", at(n))
			}
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && slices.Contains(noClock, pkg) && x.Name == "time" &&
				slices.Contains([]string{"Now", "Since", "After", "Sleep", "NewTimer", "NewTicker", "AfterFunc"}, n.Sel.Name) {
				t.Errorf("%s: time.%s in a package without a clock", at(n), n.Sel.Name)
			}
		case *ast.StructType:
			for _, field := range n.Fields.List {
				if s, ok := field.Type.(*ast.SelectorExpr); ok && s.Sel.Name == "Context" {
					if x, ok := s.X.(*ast.Ident); ok && x.Name == "context" {
						t.Errorf("%s: context in a struct", at(field))
					}
				}
			}
		}
		return true
	})
}

// floors are the lowest versions without known vulnerabilities, from the Go
// vulnerability database. A test, because the database is not always within reach.
var floors = map[string]string{
	"github.com/libp2p/go-libp2p":        "v0.49.0", // webtransport-go CVE-2026-57497
	"github.com/quic-go/quic-go":         "v0.59.1",
	"github.com/ipld/go-ipld-prime":      "v0.23.0", // CVE-2026-35480, CVE-2026-42328
	"github.com/ipld/go-codec-dagpb":     "v1.3.1",
	"github.com/ipfs/go-unixfsnode":      "v1.5.2",
	"github.com/ipfs/go-bitfield":        "v1.1.0",
	"github.com/dgraph-io/badger/v4":     "v4.9.4", // deletes reappear
	"github.com/libp2p/go-libp2p-pubsub": "v0.17.0",
}

func TestVersionFloors(t *testing.T) {
	text, err := os.ReadFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		floor, ok := floors[words[0]]
		if !ok {
			continue
		}
		found++
		if compareVersions(words[1], floor) < 0 {
			t.Errorf("%s %s is below the floor %s", words[0], words[1], floor)
		}
	}
	if found < 5 {
		t.Errorf("found %d of %d modules in go.mod: the check has lost its subject", found, len(floors))
	}
}

// compareVersions orders v1.2.3 by its numbers; what follows a "-" is ignored.
func compareVersions(a, b string) int {
	return slices.Compare(versionNumbers(a), versionNumbers(b))
}

func versionNumbers(v string) []int {
	v, _, _ = strings.Cut(strings.TrimPrefix(v, "v"), "-")
	var out []int
	for part := range strings.SplitSeq(v, ".") {
		n := 0
		for _, r := range part {
			n = n*10 + int(r-'0')
		}
		out = append(out, n)
	}
	return out
}
