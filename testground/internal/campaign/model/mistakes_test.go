//go:build campaign

package model

import (
	"flag"
	"strconv"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/broken"
)

var mistakesFlag = flag.Bool("model.mistakes", false, "build the product with each seeded mistake, and expect TestModel to catch it")

const moduleRoot = "../../../.."

// mistake is an edit of the product that violates one invariant.
type mistake struct {
	name     string
	violates invariant
	edit     broken.Edit
}

func mistakes() []mistake {
	edit := func(file, anchor, with string) broken.Edit {
		return broken.Edit{File: file, Anchor: anchor, With: with}
	}
	return []mistake{
		{"shares-are-no-roots", keptIsReadable, edit("node/internal/access/share/share.go",
			"r := retain.Root{Cid: s.Content(), Key:", "r := retain.Root{Cid: s.Newest().Secret.Key(), Partial: true, Key:")},
		{"loss-goes-unreported", damageIsReported, edit("node/internal/backup/update.go",
			"\treturn res, u.verdict(res)\n", "\treturn res, nil\n")},
		{"good-copies-are-pruned", backupIsComplete, edit("node/internal/backup/prune.go",
			"{ return needed[name] }", "{ return needed[name] && false }")},
		{"downloads-expire-at-once", downloadIsKept, edit("node/internal/store/download/download.go",
			"KeptTime = 7 * 24 * time.Hour", "KeptTime = time.Millisecond")},
		{"withdrawals-are-not-enforced", deadTicketFails, edit("node/internal/access/share/set.go",
			"t.expired(now) || s.Withdrawn(t.Secret)", "t.expired(now)")},
		{"any-proof-opens-everything", ticketIsConfined, edit("node/internal/access/holders/grants.go",
			"\tfor d := range h.sharing.reaching(c) {", "\tfor d := range h.ring.byDAG {")},
		{"announcements-are-plain", strangerHearsNone, edit("crdt/replica/internal/topicsync/announce.go",
			"return a.Seal(d.id, d.o.Host.ID())", "return a.Append(nil), nil")},
		{"received-blocks-are-public", strangerGetsNone, edit("node/internal/access/rule.go",
			"\t\treturn public || r.copy\n", "\t\treturn public || r.copy || label.Origin == Ticket\n")},
		{"gateway-reads-the-store", gatewayWithholds, edit("node/session.go",
			"return n.localSession(n.reader())", "return n.localSession(access.Owner)")},
		{"unpinned-blocks-stay-public", strangerGetsNone, edit("node/internal/store/refcount/update.go",
			"reference{r.Cid, old &^ r.Class}", "reference{r.Cid, old &^ r.Class &^ Public}")},
		{"own-files-are-served", ownFilesStayHome, edit("internal/transfer/assemble/write.go",
			"if !w.private {", "if true {")},
		{"versions-drop-the-exclusions", exclusionsStay, edit("node/internal/access/share/live.go",
			"l.Previous = l.Head.Root\n", "l.Previous, l.Exclusions = l.Head.Root, \"\"\n")},
		{"held-documents-take-edits", removalHolds, edit("crdt/replica/internal/workspace/review.go",
			"case !v.LacksRemoval() && !v.isUnstamped():", "case true:")},
		{"tickets-open-nothing", operationsSucceed, edit("node/internal/access/holders/grants.go",
			"h.grants[p][t.scope] = cmp.Or(h.grants[p][t.scope], new(holder))",
			"h.grants[p][t.scope] = cmp.Or(h.grants[p][t.scope], new(holder)); defer delete(h.grants[p], t.scope)")},
	}
}

func (m mistake) bug(test string) broken.Bug {
	return broken.Bug{Name: m.name, Edits: []broken.Edit{m.edit}, Package: "testground/internal/campaign/model", Test: test}
}

// TestMistakes checks that each mistake can still be made. With -model.mistakes it also makes them,
// which takes a build each.
func TestMistakes(t *testing.T) {
	for _, m := range mistakes() {
		t.Run(m.name, func(t *testing.T) {
			if _, err := m.bug("").Files(moduleRoot); err != nil {
				t.Fatal(err)
			}
			if !*mistakesFlag {
				return
			}
			root, err := broken.Root(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			output := ""
			for _, test := range []string{"TestModel", "TestStories"} { // as go test runs them
				said, err := m.bug(test).RunTest(t.Context(), root, t.TempDir())
				if err != nil {
					t.Fatal(err)
				}
				if output += said; strings.Contains(said, "violates "+strconv.Quote(string(m.violates))) {
					return
				}
			}
			t.Errorf("want a violation of %q, got:\n%s", m.violates, output)
		})
	}
}
