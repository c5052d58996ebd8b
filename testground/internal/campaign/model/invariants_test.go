//go:build campaign

package model

import (
	"bytes"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node"
)

// invariant is a promise of the product.
type invariant string

const (
	keptIsReadable    invariant = "acknowledged data is readable"
	damageIsReported  invariant = "damage is reported"
	backupIsComplete  invariant = "a backup holds no less than it should"
	downloadIsKept    invariant = "an interrupted download keeps its blocks"
	deadTicketFails   invariant = "a dead ticket fetches nothing"
	ticketIsConfined  invariant = "a ticket opens no other share"
	strangerHearsNone invariant = "the stranger overhears nothing private"
	strangerGetsNone  invariant = "the stranger is served nothing private"
	gatewayWithholds  invariant = "a public gateway serves nothing private"
	keeperReadsNone   invariant = "a keeper reads nothing"
	ownFilesStayHome  invariant = "a download serves none of the user's own files"
	exclusionsStay    invariant = "a live share keeps its exclusions"
	operationsSucceed invariant = "a valid operation succeeds"
)

// Events that show that the checks have a subject.
const (
	seenEviction = "(blocks were evicted)"
	seenPartial  = "(a download was left partial)"
	seenUnissued = "(a killed share left blocks)"
	seenRefusal  = "(a dead ticket was refused blocks)"
	seenTopic    = "(the stranger joined the document's topic)"
	seenRecord   = "(the stranger overheard a public CID)"
)

// violation ends a run as a panic, which runner.run recovers.
type violation struct {
	invariant invariant
	detail    string
}

func violate(i invariant, format string, args ...any) {
	panic(&violation{i, fmt.Sprintf(format, args...)})
}

func require(err error, i invariant, format string, args ...any) {
	if err != nil {
		violate(i, "%s: %v", fmt.Sprintf(format, args...), err)
	}
}

func must(err error, format string, args ...any) { require(err, operationsSucceed, format, args...) }

// checkInvariants runs after every step. Backups, reports of damage and dead tickets are checked by
// the operations that concern them.
func (w *world) checkInvariants() {
	for _, m := range w.members() {
		m.classify()
	}
	w.checkLinks()
	w.stranger.ask()
	w.stranger.listen()
	for _, m := range w.members() {
		m.checkGateway()
		w.checkHoldings(m.node, m.holdings, keptIsReadable, "the "+m.name)
		for f, arrived := range m.downloads {
			w.checkBlocks(m.node, arrived, m.damaged, downloadIsKept, fmt.Sprintf("the download of %s", f))
		}
	}
}

// checkHoldings compares a node with a model.
func (w *world) checkHoldings(n *node.Node, h holdings, i invariant, who string) {
	pins := make(map[cid.Cid]node.Pin)
	for p, err := range n.Pins(w.ctx()) {
		require(err, i, "list the pins of %s", who)
		pins[p.Cid] = p
	}
	for f := range h.pins {
		if p, ok := pins[f.root]; !ok || p.Name != f.name() {
			violate(i, "%s lacks the pin of %s, or its name: %+v", who, f, p)
		}
	}
	w.checkTickets(n, h.grants, i, who)
	w.checkExclusions(n, h.grants, who)
	w.checkBlocks(n, h.kept(), h.damaged, i, who)
	w.checkEdits(n, h.edits, i, who)
	w.checkKeys(n, h.keys, i, who)
	w.checkAttachments(n, h, i, who)
	w.checkMFS(n, h, i, who)
	w.checkDirectPins(n, h, i, who)
}

// checkBlocks reads the wanted blocks, except for the damaged ones.
func (w *world) checkBlocks(n *node.Node, want, damaged pieces, i invariant, who string) {
	for _, p := range w.blocks {
		if !want[p] || damaged[p] {
			continue
		}
		b, err := n.Local().Get(w.ctx(), p.Cid())
		require(err, i, "%s lacks %s", who, p)
		if !bytes.Equal(b.RawData(), p.RawData()) {
			violate(i, "%s has other bytes for %s", who, p)
		}
	}
}
