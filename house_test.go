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
	"internal/base/ctxio":              {},
	"internal/base/diff":               {},
	"internal/base/errno":              {},
	"internal/fsio/infile":             {"directio"},
	"internal/fsio/textfile":           {},
	"cmd/p2pnode/internal/scan/ignore": {"internal/fsio/textfile"},
	"internal/base/lifetime":           {},
	"internal/base/quantity":           {},
	"internal/base/ranked":             {},
	"internal/base/docitem":            {},
	"internal/base/terminal":           {},
	"control/internal/fdpass":          {},
	"block/internal/lanes":             {},

	"block":                           {"block/internal/lanes"},
	"directio":                        {},
	"internal/fsio/outfile":           {"directio", "internal/base/errno"},
	"blockstore/disk/volume":          {},
	"exchange/alarm":                  {},
	"exchange/flow":                   {},
	"exchange/frame":                  {"block"},
	"internal/base/bitrate":           {"internal/base/quantity"},
	"internal/base/suggest":           {},
	"internal/net/dialerr":            {"internal/base/errno"},
	"internal/net/redial":             {"internal/net/dialerr"},
	"internal/net/handshake":          {},
	"gossip/internal/discovery":       {},
	"node/internal/host/nat/portmap":  {},
	"node/internal/host/nat":          {"node/internal/host/nat/portmap"},
	"node/internal/host/peerscore":    {},
	"internal/net/ticket":             {},
	"node/internal/host/proxyws":      {},
	"node/internal/host/relayservice": {},

	"internal/content/car":      {"block"},
	"dht/keyspace":              {},
	"dht/prompt":                {},
	"unixfs":                    {"block", "unixfs/codec", "unixfs/shard"},
	"unixfs/codec":              {"block"},
	"unixfs/shard":              {"block"},
	"blockstore":                {"block"},
	"blockstore/disk/badgerdb":  {"blockstore/disk/volume"},
	"blockstore/disk/segment":   {"internal/content/car", "block", "directio", "blockstore/disk/volume"},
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

	"internal/transfer/extract":        {"block", "blockstore/disk/volume", "internal/transfer/assemble", "internal/base/errno", "internal/fsio/infile", "internal/fsio/outfile", "unixfs", "unixfs/codec"},
	"unixfs/build":                     {"block", "unixfs", "unixfs/codec", "unixfs/shard"},
	"crdt":                             {"block", "crdt/causal", "crdt/commit", "crdt/internal/authority", "crdt/internal/horizon", "crdt/internal/seal", "crdt/pack", "crdt/rope", "crdt/sequence", "internal/base/diff", "internal/base/docitem"},
	"crdt/crdttest":                    {"block", "crdt", "crdt/commit"},
	"crdt/archive":                     {"internal/content/car", "block", "crdt", "crdt/commit"},
	"crdt/internal/store":              {"block", "crdt", "crdt/commit"},
	"crdt/internal/keep":               {"block", "crdt/commit", "crdt/internal/authority", "crdt/pack"},
	"crdt/internal/mesh":               {"crdt/commit", "crdt/wire"},
	"crdt/reconcile":                   {"crdt/commit"},
	"crdt/wire":                        {"block", "crdt", "crdt/commit", "crdt/reconcile"},
	"blockstore/storetest":             {"block", "blockstore"},
	"blockstore/disk/index":            {"blockstore/disk/badgerdb"},
	"blockstore/disk":                  {"internal/content/car", "block", "blockstore", "blockstore/disk/index", "blockstore/disk/segment", "blockstore/disk/volume"},
	"dht/internal/addrbook":            {"dht/keyspace"},
	"dht":                              {"dht/internal/addrbook", "dht/keyspace", "dht/prompt"},
	"exchange":                         {"block", "blockstore", "exchange/flow", "exchange/frame", "exchange/internal/upload", "exchange/skeleton", "exchange/swap", "exchange/swarm", "exchange/wire", "internal/net/dialerr", "internal/net/redial"},
	"internal/doc/docvalue":            {"crdt", "crdt/commit", "internal/base/diff", "internal/base/docitem", "internal/base/ranked"},
	"crdt/internal/presence":           {"crdt/commit", "crdt/wire"},
	"internal/base/logs":               {},
	"internal/transfer/inplace":        {"block", "blockstore", "directio", "internal/fsio/infile", "unixfs/codec"},
	"internal/transfer/assemble":       {"block", "blockstore", "exchange", "node/internal/store/download", "internal/base/errno", "internal/transfer/inplace", "internal/base/lifetime", "internal/fsio/outfile", "unixfs", "unixfs/codec"},
	"cmd/p2pnode/internal/daemon/otlp": {},
	"internal/base/tracing":            {},
	"gossip":                           {"gossip/internal/discovery", "internal/base/lifetime"},
	"crdt/replica":                     {"block", "crdt", "crdt/archive", "crdt/commit", "crdt/internal/authority", "crdt/internal/keep", "crdt/internal/mesh", "crdt/internal/presence", "crdt/internal/store", "crdt/reconcile", "crdt/wire", "internal/net/dialerr", "internal/base/ctxio", "internal/base/lifetime", "internal/net/redial", "internal/net/ticket"},
	"crdt/datastore":                   {"crdt", "crdt/commit", "crdt/replica"}, // above it, and no part of a node

	"internal/doc/mirror":                 {"crdt", "crdt/commit", "crdt/replica", "internal/doc/docvalue"},
	"internal/doc/mirrorcache":            {"crdt/commit", "crdt/replica", "internal/doc/mirror"},
	"node/internal/store/retain":          {"block", "blockstore", "blockstore/disk", "internal/transfer/inplace", "unixfs/codec"},
	"node/internal/store/repo":            {"blockstore/disk/badgerdb", "blockstore/disk/volume", "internal/base/errno", "internal/fsio/outfile"},
	"node/internal/store/pin":             {"node/internal/store/retain"},
	"node/internal/store/download":        {"internal/base/lifetime", "node/internal/store/retain"},
	"node/internal/access/labels":         {"block", "blockstore", "node/internal/store/retain", "unixfs/codec"},
	"node/internal/access/share":          {"blockstore/disk", "node/internal/store/retain", "internal/net/ticket"},
	"node/internal/host/ticketaddr":       {"internal/net/dialerr", "node/internal/host/nat", "internal/net/ticket"},
	"node/internal/access/holders":        {"block", "blockstore", "exchange", "node/internal/access/labels", "internal/net/dialerr", "internal/base/lifetime", "internal/net/redial", "node/internal/store/retain", "node/internal/access/share", "internal/net/ticket", "unixfs/codec"},
	"node/internal/host/internet":         {"crdt/commit", "crdt/replica", "crdt/wire", "dht", "gossip", "node/internal/host/nat", "internal/net/redial"},
	"node/internal/backup":                {"block", "blockstore/disk", "blockstore/disk/badgerdb", "blockstore/disk/segment", "blockstore/disk/volume", "crdt/replica", "node/internal/access/labels", "internal/content/car", "internal/base/ctxio", "internal/transfer/inplace", "node/internal/routing/namesys", "internal/fsio/outfile", "node/internal/store/pin", "node/internal/store/repo", "node/internal/store/retain", "unixfs/codec"},
	"node/internal/host/p2phost":          {"crdt/replica", "dht", "exchange", "node/internal/host/relayservice", "internal/net/dialerr", "internal/base/errno", "internal/net/handshake", "node/internal/host/proxyws", "node/internal/host/nat", "internal/net/redial", "node/internal/host/peerscore"},
	"node/internal/doctor":                {"block", "blockstore/disk", "dht", "exchange", "internal/net/dialerr", "node/internal/store/download", "internal/transfer/inplace", "node/internal/host/p2phost", "node/internal/host/nat", "node/internal/store/retain", "node/internal/host/ticketaddr", "node/internal/host/peerscore", "internal/net/ticket", "unixfs"},
	"node/internal/access/attach":         {"block", "crdt/commit", "crdt/replica", "exchange", "node/internal/access/labels", "internal/base/lifetime", "internal/net/redial", "node/internal/store/retain", "unixfs", "unixfs/codec"},
	"node/internal/access/attach/agefile": {"crdt/commit"},
	"node/internal/routing/namesys":       {"internal/fsio/textfile"},
	"node/internal/store/mfsroot":         {"node/internal/store/retain"},
	"exchange/exchangetest":               {"block", "exchange/flow", "exchange/frame", "exchange/internal/upload", "exchange/swap", "exchange/swarm"},
	"kubo/internal/fsrepo":                {"block", "internal/base/errno", "internal/fsio/textfile"},
	"node/internal/routing/delegated":     {"block"},
	"internal/content/denylist":           {"internal/fsio/textfile"},
	"node/internal/store/published":       {"block", "internal/base/lifetime", "node/internal/store/retain", "unixfs/codec"},
	"node/internal/routing/pubsub":        {"gossip"},
	"cmd/p2pnode/internal/scan":           {"block", "internal/base/ctxio", "cmd/p2pnode/internal/scan/ignore", "internal/fsio/infile", "internal/fsio/outfile", "node/internal/store/repo", "unixfs/build"},

	"node": {"block", "blockstore", "blockstore/disk", "crdt/commit", "crdt/replica", "dht", "exchange", "gossip", "node/internal/access/labels", "internal/transfer/assemble", "node/internal/access/attach", "node/internal/access/attach/agefile", "node/internal/backup", "internal/content/car", "node/internal/host/relayservice", "internal/net/dialerr", "internal/base/ctxio", "node/internal/routing/delegated", "internal/content/denylist", "node/internal/doctor", "node/internal/store/download", "internal/base/errno", "internal/net/handshake", "node/internal/access/holders", "internal/transfer/inplace", "node/internal/host/internet", "internal/base/lifetime", "internal/base/logs", "node/internal/store/mfsroot", "node/internal/routing/namesys", "node/internal/host/p2phost", "node/internal/store/pin", "node/internal/store/published", "node/internal/host/nat", "internal/net/redial", "node/internal/store/repo", "node/internal/store/retain", "node/internal/host/ticketaddr", "node/internal/access/share", "node/internal/host/peerscore", "internal/net/ticket", "node/internal/routing/pubsub", "internal/base/tracing", "unixfs", "unixfs/build", "unixfs/codec"},

	"crdt/app":                               {"crdt", "crdt/commit", "crdt/replica", "internal/doc/docvalue", "internal/base/lifetime", "internal/doc/mirror", "node"},
	"gateway":                                {"block", "internal/content/car", "internal/base/errno", "internal/fsio/textfile", "unixfs", "unixfs/codec"},
	"cmd/p2pnode/internal/daemon/metrics":    {"node", "blockstore/disk", "crdt/replica", "dht", "exchange", "gossip"},
	"control":                                {"block", "blockstore/disk", "blockstore/disk/badgerdb", "crdt", "crdt/archive", "crdt/commit", "crdt/replica", "dht", "exchange", "gossip", "internal/transfer/assemble", "internal/base/ctxio", "internal/doc/docvalue", "internal/base/errno", "control/internal/fdpass", "internal/fsio/infile", "internal/transfer/inplace", "internal/doc/mirror", "internal/doc/mirrorcache", "internal/fsio/outfile", "internal/net/redial", "node/internal/store/repo", "node/internal/store/retain", "internal/base/terminal", "internal/net/ticket", "internal/base/tracing", "node", "unixfs", "unixfs/build", "unixfs/codec"}, // names the errors of all
	"kubo/internal/rpc":                      {"block", "exchange", "internal/content/car", "kubo/internal/mfs", "internal/base/quantity", "node", "unixfs", "unixfs/build", "unixfs/codec"},
	"kubo/internal/mfs":                      {"block", "internal/base/ranked", "node/internal/store/retain", "node", "unixfs", "unixfs/codec", "unixfs/shard"},
	"internal/kuboimport":                    {"block", "blockstore/disk", "internal/content/denylist", "kubo/internal/fsrepo", "kubo/internal/rpc", "kubo/internal/mfs", "internal/fsio/outfile", "node", "unixfs", "unixfs/build", "unixfs/codec"},
	"cmd/p2pnode/internal/daemon/routingapi": {"node", "unixfs"},
	"cmd/p2pnode/internal/daemon/ui":         {"control", "crdt", "crdt/replica", "internal/base/diff", "internal/doc/docvalue", "internal/transfer/extract", "internal/doc/mirror", "internal/doc/mirrorcache", "internal/net/redial", "cmd/p2pnode/internal/scan", "internal/net/ticket", "node", "unixfs"},
	"cmd/p2pnode/internal/daemon/config":     {"gateway", "internal/base/bitrate", "node/internal/routing/delegated", "kubo/internal/rpc", "internal/fsio/outfile", "internal/base/quantity", "internal/base/suggest", "internal/fsio/textfile", "node", "unixfs/build"},
	"cmd/p2pnode":                            {"block", "control", "crdt/replica", "dht", "gateway", "cmd/p2pnode/internal/daemon/config", "cmd/p2pnode/internal/daemon/metrics", "internal/transfer/assemble", "internal/base/bitrate", "node/internal/routing/delegated", "internal/base/errno", "internal/transfer/extract", "cmd/p2pnode/internal/scan/ignore", "internal/fsio/infile", "internal/kuboimport", "kubo/internal/fsrepo", "kubo/internal/rpc", "internal/base/logs", "node/internal/routing/namesys", "cmd/p2pnode/internal/daemon/otlp", "internal/fsio/outfile", "internal/base/quantity", "internal/net/redial", "node/internal/store/repo", "node/internal/host/ticketaddr", "cmd/p2pnode/internal/daemon/routingapi", "cmd/p2pnode/internal/scan", "internal/base/suggest", "internal/base/terminal", "internal/fsio/textfile", "internal/net/ticket", "internal/base/tracing", "cmd/p2pnode/internal/daemon/ui", "node", "unixfs"},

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
	"filippo.io/age":                      {"node/internal/access/attach/agefile"},
	"filippo.io/edwards25519":             {"crdt/internal/batch"},
	"github.com/minio/sha256-simd":        {"block/internal/lanes"},
	"github.com/ipfs/boxo":                {"gateway", "kubo/internal/mfs", "node/internal/routing/namesys", "kubo/internal/rpc", "cmd/p2pnode/internal/daemon/routingapi"},
	"github.com/dgraph-io/badger":         {"blockstore/disk/badgerdb", "blockstore/disk/index", "node/internal/store/repo"},
	"github.com/libp2p/go-libp2p$":        {"node/internal/host/p2phost", "node"}, // libp2p.New, and the type of its options
	"github.com/libp2p/go-libp2p-kad-dht": {"dht"},
	"github.com/libp2p/go-libp2p-pubsub":  {"gossip"},
	"github.com/ipld/go-car":              {}, // the oracle of internal/content/car
	"go.opentelemetry.io/otel/sdk":        {"cmd/p2pnode/internal/daemon/otlp"},
	"github.com/aymanbagabas/go-udiff":    {"internal/base/diff"},
	"github.com/huin/goupnp":              {"node/internal/host/nat/portmap"},
	"github.com/jackpal/go-nat-pmp":       {"node/internal/host/nat/portmap"},
	"github.com/syndtr/goleveldb":         {"kubo/internal/fsrepo"},
	"github.com/spf13/cobra":              {"cmd/p2pnode"},
}

// pure packages hold protocol logic: they start no goroutine and read no clock,
// so that a script or a seed decides everything they do. unixfs and its builder
// read no clock either, but keep Gets in flight and hash on all cores.
var (
	noGoroutines = []string{"block/internal/lanes", "internal/base/diff", "internal/base/ranked", "internal/doc/docvalue", "crdt/internal/batch", "crdt/internal/presence", "block", "blockstore", "internal/net/ticket", "unixfs/codec", "unixfs/shard", "exchange/wire", "exchange/swap", "exchange/swarm", "exchange/exchangetest", "exchange/internal/machine", "exchange/internal/source", "exchange/internal/upload", "exchange/skeleton", "exchange/alarm", "exchange/flow", "exchange/frame", "gossip/internal/discovery", "dht/keyspace", "dht/internal/addrbook", "crdt/causal", "crdt/internal/authority", "crdt/internal/horizon", "crdt/internal/mesh", "crdt/internal/seal", "crdt/sequence", "crdt/rope", "crdt/pack", "crdt/commit", "crdt", "crdt/crdttest", "crdt/archive", "crdt/reconcile", "crdt/wire"}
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
