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

// rivalsModule holds the benchmarks against other programs, whose dependencies stay out of the main module.
const rivalsModule = "testground/internal/bench/rivals"

// layers orders the folders: a package imports only from its own folder and from earlier layers. Within a folder the
// compiler decides, by its rule for internal. The packages below internal/NAME count as those of the folder NAME.
var layers = [][]string{
	{"block", "internal/base"},
	{"unixfs", "internal/fsio", "internal/net"},
	{"internal/content", "internal/testbed"},
	{"blockstore", "internal/adapter"},
	{"exchange", "dht", "gossip", "crdt"},
	{"internal/doc", "internal/transfer"},
	{"node"},
	{"gateway", "control", "kubo"},
	{"crdt/app"},
	{"cmd", "examples", "deploy", "testground"},
}

// prohibitions forbid imports that the layers would allow.
var prohibitions = []struct{ from, to, why string }{
	{"gateway", "node", "the gateway serves any source of blocks"},
	{"examples", "internal", "users copy the examples"},
	{"internal/transfer/assemble", "internal/fsio/outdir", "a job writes only the files that its client has opened"},
	{"node/internal/store", "node/internal/access", "the store keeps blocks without knowing their readers"},
	{"node/internal/access/holders", "node/internal/access/internal/labels", "only package access reads labels"},
	{"node/internal/access/attach", "node/internal/access/internal/labels", "only package access reads labels"},
	{"node/internal/access/share", "node/internal/access/internal/labels", "only package access reads labels"},
	{"node/internal/access/ending", "node/internal/access/internal/labels", "only package access reads labels"},
	{"node/internal/store", "node/internal/host", "the store works offline"},
	{"node/internal/host", "node/internal/store", "the host moves bytes and keeps none"},
}

// documentLayers is the import graph of the layers below crdt/internal, as ARCHITECTURE.md draws it: each may import
// the listed ones, and no other of them. The compiler would refuse only a cycle. All of them are pure.
var documentLayers = map[string]string{
	"history":         "",
	"marker":          "",
	"state":           "history",
	"receipt":         "marker state",
	"rules":           "history",
	"rules/version1":  "history rules",
	"rules/version2":  "history rules",
	"core":            "history marker state rules rules/version1 rules/version2",
	"edit":            "history marker state rules core",
	"inspect":         "history marker receipt rules core",
	"blame":           "history marker state core",
	"cursor":          "history marker state core edit",
	"richtext":        "history marker state core edit cursor",
	"undo":            "history marker state rules core edit richtext",
	"migrate":         "history marker state receipt rules core edit richtext",
	"fork":            "history state core edit richtext",
	"absorb":          "history marker state receipt core edit cursor richtext",
	"correction":      "state core edit undo migrate",
	"compact/witness": "history rules rules/version1 core edit",
	"compact/voting":  "history rules rules/version2 core edit",
	"compact":         "history rules core edit compact/witness compact/voting",
}

// replicaLayers is the same for the layers below crdt/replica/internal. The other packages there lie below all of them.
var replicaLayers = map[string]string{
	"stored":     "",
	"station":    "stored",
	"candidate":  "stored",
	"carrier":    "stored station candidate",
	"topicsync":  "stored station carrier",
	"meshsync":   "stored station carrier",
	"membersync": "stored station carrier meshsync",
	"membership": "stored station carrier meshsync membersync",
	"compaction": "stored membersync",
	"confirm":    "stored membersync",
	"recovery":   "stored station membersync membership",
	"feed":       "stored",
	"rows":       "stored feed",
	"spaces":     "stored station carrier meshsync membersync membership recovery confirm feed",
	"departure":  "stored membersync spaces",
}

// crossesReplicaLayers reports whether replicaLayers forbids an import.
func crossesReplicaLayers(from, to string) bool {
	const folder = "crdt/replica/internal/"
	if !strings.HasPrefix(from, folder) || !strings.HasPrefix(to, folder) {
		return false
	}
	name := strings.TrimPrefix(to, folder)
	_, isLayer := replicaLayers[name]
	return isLayer && !slices.Contains(strings.Fields(replicaLayers[strings.TrimPrefix(from, folder)]), name)
}

// documentPackages returns the folders of documentLayers.
func documentPackages() (list []string) {
	for name := range documentLayers {
		list = append(list, "crdt/internal/"+name)
	}
	return list
}

// crossesDocumentLayers reports whether documentLayers forbids an import.
func crossesDocumentLayers(from, to string) bool {
	if !slices.Contains(documentPackages(), from) || !slices.Contains(documentPackages(), to) {
		return false
	}
	allowed := documentLayers[strings.TrimPrefix(from, "crdt/internal/")]
	return !slices.Contains(strings.Fields(allowed), strings.TrimPrefix(to, "crdt/internal/"))
}

// testSupport may use any dependency, and no product code imports it.
var testSupport = []string{"testground", "internal/testbed", "internal/transfer/transfertest"}

// patches is the one package that may know how libp2p builds a host, and the type of its network.
const patches = "node/internal/host/patch"

// wrappers lists the folders through which a heavy dependency enters.
var wrappers = map[string][]string{
	"filippo.io/age":                      {"node/internal/access/attach/agefile"},
	"filippo.io/edwards25519":             {"crdt/internal/batch"},
	"github.com/minio/sha256-simd":        {"block/internal/multibuffer"},
	"github.com/ipfs/boxo":                {"gateway", "node/internal/routing/namesys", "kubo", "cmd/p2pnode/internal/daemon/routingapi"},
	"github.com/dgraph-io/badger":         {"internal/blockstore/badgerdb", "internal/blockstore/index", "node/internal/store/repo"},
	"github.com/cockroachdb/pebble":       {"node/internal/store/statedb", "internal/fsio/failstop", "internal/fsio/derived"},
	"github.com/libp2p/go-libp2p$":        {"node/internal/host/p2phost", patches, "node$"}, // libp2p.New, and the type of its options
	"go.uber.org/fx":                      {patches},
	"github.com/libp2p/go-libp2p-kad-dht": {"dht"},
	"github.com/libp2p/go-libp2p-pubsub":  {"gossip"},
	"github.com/ipld/go-car":              {"internal/content/car"},
	"go.opentelemetry.io/otel/sdk":        {"cmd/p2pnode/internal/daemon/otlp"},
	"github.com/aymanbagabas/go-udiff":    {"internal/base/diff"},
	"github.com/hanwen/go-fuse":           {"internal/transfer/fusefs"},
	"github.com/huin/goupnp":              {"node/internal/host/nat/portmap"},
	"github.com/jackpal/go-nat-pmp":       {"node/internal/host/nat/portmap"},
	"github.com/syndtr/goleveldb":         {"kubo/internal/fsrepo"},
	"github.com/spf13/cobra":              {"cmd/p2pnode/internal/cli"},
}

// verifiesInParallel is the one file of a pure package with goroutines. Their results do not depend on their order.
const verifiesInParallel = "crdt/internal/history/signatures.go"

// pure packages hold protocol logic: they start no goroutine and read no clock,
// so that a script or a seed decides everything they do. unixfs and its builder
// read no clock either, but keep Gets in flight and hash on all cores.
var (
	noGoroutines = append([]string{
		"block", "block/internal/multibuffer", "blockstore",
		"crdt", "crdt/archive", "crdt/commit",
		"crdt/internal/anchor", "crdt/internal/authority", "crdt/internal/batch", "crdt/internal/causal",
		"crdt/internal/crdttest", "crdt/internal/horizon", "crdt/internal/mesh", "crdt/internal/presence",
		"crdt/internal/repair", "crdt/internal/rope", "crdt/internal/seal", "crdt/internal/sequence",
		"crdt/internal/trail",
		"dht/internal/addrbook",
		"gossip/internal/discovery",
		"internal/base/binread", "internal/base/diff", "internal/base/marks", "internal/base/ranked",
		"internal/content/dag",
		"internal/crdt/pack", "internal/crdt/reconcile", "internal/crdt/wire",
		"internal/dht/keyspace",
		"internal/doc/docvalue", "internal/doc/quill",
		"internal/exchange/alarm", "internal/exchange/bitswap", "internal/exchange/delta", "internal/exchange/engine", "internal/exchange/exchangetest",
		"internal/exchange/fetch", "internal/exchange/flow", "internal/exchange/frame", "internal/exchange/leafset",
		"internal/exchange/machine", "internal/exchange/partial", "internal/exchange/skeleton", "internal/exchange/swarm",
		"internal/exchange/upload", "internal/exchange/web", "internal/exchange/wire",
		"internal/net/silence", "internal/net/ticket",
		"internal/unixfs/codec", "internal/unixfs/shard",
	}, documentPackages()...)
	noClock = append([]string{"unixfs", "unixfs/build"}, noGoroutines...)
)

func TestHouse(t *testing.T) {
	docs := make(map[string][]string) // folder -> files with a package comment
	packages := make(map[string]bool) // folders with code besides tests
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return skip(path)
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		pkg := filepath.ToSlash(filepath.Dir(path))
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution|parser.ParseComments)
		if err != nil {
			return err
		}
		packages[pkg] = true
		if f.Doc != nil {
			docs[pkg] = append(docs[pkg], path)
		}
		if pkg != "." {
			checkImports(t, path, pkg, f)
			checkCode(t, path, pkg, fset, f)
			checkStatements(t, fset, f)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for pkg := range packages {
		if len(docs[pkg]) != 1 {
			t.Errorf("%s: %d files have a package comment, want one: %v", pkg, len(docs[pkg]), docs[pkg])
		}
	}
	for _, pkg := range noClock {
		if !packages[pkg] {
			t.Errorf("%s: listed as pure, but not there", pkg)
		}
	}
}

// skip leaves out folders that are no part of this module or of the benchmarks' module.
func skip(dir string) error {
	if dir == "." || filepath.ToSlash(dir) == rivalsModule {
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

// within reports whether a package is one of the paths or lies below one. A final "$" excludes those below.
func within(pkg string, paths ...string) bool {
	return slices.ContainsFunc(paths, func(p string) bool { return pkg == strings.TrimSuffix(p, "$") || strings.HasPrefix(pkg, p+"/") })
}

// folderOf returns the innermost folder of layers that holds a package, and its layer.
func folderOf(pkg string) (folder string, layer int) {
	for i, folders := range layers {
		for _, f := range folders {
			if within(pkg, f, "internal/"+f) && len(f) > len(folder) {
				folder, layer = f, i
			}
		}
	}
	return folder, layer
}

func checkImports(t *testing.T, path, pkg string, f *ast.File) {
	t.Helper()
	folder, layer := folderOf(pkg)
	if folder == "" {
		t.Errorf("%s: its folder is in no layer", path)
	}
	product := !within(pkg, testSupport...)
	for _, im := range f.Imports {
		to, ours := strings.CutPrefix(strings.Trim(im.Path.Value, `"`), module)
		for dep, through := range wrappers {
			if product && within(to, dep) && !within(pkg, through...) {
				t.Errorf("%s: %s enters only through %v", path, dep, through)
			}
		}
		if !ours {
			continue
		}
		if toFolder, toLayer := folderOf(to); toFolder != folder && toLayer >= layer {
			t.Errorf("%s imports %s, which is in no earlier layer", path, to)
		}
		if product && within(to, testSupport...) {
			t.Errorf("%s imports %s, which is for tests", path, to)
		}
		if crossesDocumentLayers(pkg, to) {
			t.Errorf("%s imports %s, which documentLayers does not allow", path, to)
		}
		if crossesReplicaLayers(pkg, to) {
			t.Errorf("%s imports %s, which replicaLayers does not allow", path, to)
		}
		for _, p := range prohibitions {
			if within(pkg, p.from) && within(to, p.to) {
				t.Errorf("%s imports %s, but %s", path, to, p.why)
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
			if n.Recv == nil && n.Name.Name == "init" {
				t.Errorf("%s: no init functions", at(n))
			}
		case *ast.GoStmt:
			if slices.Contains(noGoroutines, pkg) {
				t.Errorf("%s: go statement in a pure package", at(n))
			}
		case *ast.SelectorExpr:
			if n.Sel.Name == "Go" && slices.Contains(noGoroutines, pkg) && filepath.ToSlash(path) != verifiesInParallel {
				t.Errorf("%s: a group starts a goroutine in a pure package", at(n))
			}
			if n.Sel.Name == "Swarm" && pkg != patches && !within(pkg, testSupport...) && isImport(f, n.X, swarmPackage) {
				t.Errorf("%s: only %s may use libp2p's Swarm", at(n), patches)
			}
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

const swarmPackage = "github.com/libp2p/go-libp2p/p2p/net/swarm"

// isImport reports whether an expression is a file's name for an imported package.
func isImport(f *ast.File, x ast.Expr, path string) bool {
	name, ok := x.(*ast.Ident)
	return ok && slices.ContainsFunc(f.Imports, func(im *ast.ImportSpec) bool {
		local := filepath.Base(path)
		if im.Name != nil {
			local = im.Name.Name
		}
		return strings.Trim(im.Path.Value, `"`) == path && local == name.Name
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
	found := 0
	for name, version := range requirements(t, ".") {
		floor, ok := floors[name]
		if !ok {
			continue
		}
		found++
		if compareVersions(version, floor) < 0 {
			t.Errorf("%s %s is below the floor %s", name, version, floor)
		}
	}
	if found < 5 {
		t.Errorf("found %d of %d modules in go.mod: the check has lost its subject", found, len(floors))
	}
}

// The benchmarks must measure p2pnode with the libraries that it is released with.
func TestRivalsVersions(t *testing.T) {
	released := requirements(t, ".")
	for name, version := range requirements(t, rivalsModule) {
		if want, shared := released[name]; shared && version != want {
			t.Errorf("the benchmarks use %s %s: run go -C %s get %s@%s", name, version, rivalsModule, name, want)
		}
	}
}

// requirements returns the versions in a folder's go.mod, by module.
func requirements(t *testing.T, dir string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	versions := make(map[string]string)
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) >= 2 && strings.HasPrefix(words[1], "v") {
			versions[words[0]] = words[1]
		}
	}
	return versions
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
