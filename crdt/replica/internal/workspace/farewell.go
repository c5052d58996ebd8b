package workspace

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

const (
	// farewellNotice precedes a Farewell in base64.
	farewellNotice = "farewell:"
	// farewellPurpose keeps its signature from meaning anything else.
	farewellPurpose = "p2pnode farewell to a workspace\x00"
	// FarewellSize is the size of a Farewell in bytes.
	FarewellSize = len(commit.Author{}) + idSize + ed25519.SignatureSize
	// relaysMax is how many farewells one writer enters. Each uses up a link to a further device, and its own leaving needs one too.
	relaysMax = authority.LinksMax / 4
)

// ErrFarewell means that a farewell is invalid, or that a device may not enter it.
var ErrFarewell = errors.New("the request to leave cannot be entered")

// Farewell is a reader's request to be removed. A reader can sign no amendment, so a writer enters this in a notice.
//
//	farewell  the reader's key (32), the ID of the last amendment that has granted it a role (32), signature (64)
//
// The signature covers farewellPurpose, the index's ID and the amendment's. A later grant cancels the request, so
// nobody can use it again once the reader has returned.
type Farewell [FarewellSize]byte

// Device returns the reader that a farewell names.
func (f Farewell) Device() commit.Author { return commit.Author(f[:]) }

func (f Farewell) grant() commit.ID { return commit.ID(f[len(commit.Author{}):]) }

func (t *Team) farewellText(grant commit.ID) []byte {
	return slices.Concat([]byte(farewellPurpose), t.id[:], grant[:])
}

// Farewell returns the request of the reader with this key.
func (t *Team) Farewell(key ed25519.PrivateKey) Farewell {
	device := commit.AuthorOf(key)
	var last commit.ID
	for i := range t.amendments.Len() {
		if e := t.amendments.Entry(i); grantsTo(e, device) {
			last = e.ID
		}
	}
	return Farewell(slices.Concat(device[:], last[:], ed25519.Sign(key, t.farewellText(last))))
}

// grantsTo reports whether an amendment gives another device a role.
func grantsTo(e *authority.Entry, device commit.Author) bool {
	return e.Author != device && slices.ContainsFunc(e.Grants, func(g commit.Grant) bool { return g.Card.Device == device })
}

// stands reports whether a farewell is signed by a present reader, who has had no grant since.
func (t *Team) stands(f Farewell) bool {
	device := f.Device()
	if m, _ := t.Members.Find(device); m.Role != commit.Read || m.Keeper {
		return false
	}

	named := -1
	for i := range t.amendments.Len() {
		e := t.amendments.Entry(i)
		if e.ID == f.grant() {
			named = i
		} else if named >= 0 && e.Past().Has(named) && grantsTo(e, device) {
			return false
		}
	}
	return named >= 0 && ed25519.Verify(device[:], t.farewellText(f.grant()), f[FarewellSize-ed25519.SignatureSize:])
}

// Relay returns the amendment by which a writer enters a farewell, or ErrFarewell.
func (t *Team) Relay(by commit.Author, f Farewell) (crdt.Amendment, error) {
	relayed := 0
	for i := range t.amendments.Len() {
		if e := t.amendments.Entry(i); e.Author == by && strings.HasPrefix(statementOf(e), farewellNotice) {
			relayed++
		}
	}
	role := t.Role(by)
	hasRoom := relayed < relaysMax || role >= commit.Manage
	if role < commit.Write || !hasRoom || !t.stands(f) {
		return crdt.Amendment{}, ErrFarewell
	}
	return t.statement(by, farewellNotice+base64.StdEncoding.EncodeToString(f[:])), nil
}

// farewellOf returns the farewell in an amendment, unchecked.
func farewellOf(e *authority.Entry) (f Farewell, ok bool) {
	text, ok := strings.CutPrefix(statementOf(e), farewellNotice)
	if !ok {
		return f, false
	}
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(data) != FarewellSize {
		return f, false
	}
	return Farewell(data), true
}
