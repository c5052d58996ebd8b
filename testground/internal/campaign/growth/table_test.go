//go:build campaign

package growth

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A row is a line of costs.txt.
type row struct {
	kinds        []string // that its cost may depend on
	peer         string   // "self", or the peer of a row that only prepares
	verb, target string
	body         string
	saves        []string
	first, fails bool
}

func (r row) String() string { return r.verb + " " + r.target }

func (r row) route() string {
	route, _, _ := strings.Cut(r.target, "?")
	return route
}

func (r row) mayDependOn(kind string) bool {
	return slices.Contains(r.kinds, kind) || slices.Contains(r.kinds, "all")
}

func readTable(t *testing.T) (rows []row) {
	for line := range strings.Lines(readFile(t, "costs.txt")) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		r := row{kinds: strings.Split(words[0], ","), peer: "self", verb: words[1], target: words[2]}
		if peer, ok := strings.CutPrefix(words[0], "@"); ok {
			r.peer = peer
		}
		for _, w := range words[3:] {
			switch {
			case w[0] == '<':
				r.body = w[1:]
			case w[0] == '>':
				r.saves = append(r.saves, w[1:])
			case w == "first":
				r.first = true
			case w == "fails":
				r.fails = true
			default:
				t.Fatalf("%s: unknown word %q", r, w)
			}
		}
		rows = append(rows, r)
	}
	return rows
}

func readFile(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	must.Succeed(t, err)
	return string(text)
}

func TestEveryRouteIsListed(t *testing.T) {
	listed := make(map[string]bool)
	for _, r := range readTable(t) {
		for route := range strings.SplitSeq(r.route(), ",") {
			if r.peer == "self" {
				listed[r.verb+" "+route] = true
			}
		}
	}
	const module = "../../../../"
	routes := regexp.MustCompile(`\{"([A-Z]+)", "(.*?)",`).FindAllStringSubmatch(readFile(t, module+"control/routes.go"), -1)
	for _, m := range routes {
		if !listed[m[1]+" "+m[2]] && !listed["GO "+m[2]] {
			t.Errorf("costs.txt lacks %s %s", m[1], m[2])
		}
	}
	// A test of the RPC server keeps this page equal to its commands.
	families := regexp.MustCompile("(?m)^\\| `/([a-z/]*)` \\|([^|]*)").FindAllStringSubmatch(readFile(t, module+"docs/reference/kubo.md"), -1)
	for _, m := range families {
		for _, call := range regexp.MustCompile("[a-z/]+").FindAllString(m[2], -1) {
			if !listed["RPC "+m[1]+call] {
				t.Errorf("costs.txt lacks RPC %s%s", m[1], call)
			}
		}
	}
	if len(routes) == 0 || len(families) == 0 {
		t.Errorf("found %d routes and %d families of RPC calls", len(routes), len(families))
	}
}
