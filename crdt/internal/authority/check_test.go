package authority_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

func TestCheck(t *testing.T) {
	for name, c := range map[string]struct {
		by   device
		a    commit.Amendment
		want error
	}{
		"a manager invites an equal":  {manager, grant(guest.as(commit.Manage)), nil},
		"a manager invites an owner":  {manager, grant(guest.as(commit.Owner)), authority.ErrRole},
		"a writer invites":            {writer, grant(guest.as(commit.Read)), authority.ErrRole},
		"a writer links a device":     {writer, grant(guest.linkedTo(writer, commit.Write)), nil},
		"a writer links a manager":    {writer, grant(guest.linkedTo(writer, commit.Manage)), authority.ErrRole},
		"a writer removes":            {writer, remove(reader), authority.ErrRole},
		"a reader links a device":     {reader, grant(guest.linkedTo(reader, commit.Read)), authority.ErrRole},
		"a stranger joins":            {guest, grant(guest.as(commit.Read)), authority.ErrRole},
		"a second recovery key":       {recovery, grant(guest.as(commit.Recovery)), authority.ErrInvalid},
		"a recovery without an owner": {recovery, remove(owner), authority.ErrInvalid},
		"an unknown cut":              {owner, removeSince(writer, commit.ID{}), authority.ErrInvalid},
	} {
		h := newHistory(t)
		if _, err := h.try(c.by, c.a, h.first); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestCheckFirst(t *testing.T) {
	own, key := owner.as(commit.Owner), recovery.as(commit.Recovery)
	for name, a := range map[string]commit.Amendment{
		"no recovery key":   grant(own),
		"two recovery keys": grant(own, key, guest.as(commit.Recovery)),
		"another owner":     grant(owner2.as(commit.Owner), key),
		"a removal":         remove(guest, own, key),
	} {
		if _, err := new(history).try(owner, a); !errors.Is(err, authority.ErrInvalid) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestCheckAncestors(t *testing.T) {
	h := newHistory(t)
	removal := h.amend(owner, remove(manager), h.first)
	if _, err := h.try(owner, removeSince(writer, removal), h.first); !errors.Is(err, authority.ErrInvalid) {
		t.Errorf("a concurrent cut: %v", err)
	}
	if err := h.View(h.All()).Check(owner.author(), &commit.Amendment{After: []commit.ID{h.first}}); !errors.Is(err, authority.ErrInvalid) {
		t.Errorf("an amendment that hides an ancestor: %v", err)
	}
}

func TestLimitsStopGrantsButNoRemoval(t *testing.T) {
	h := newHistory(t)
	last, link := h.first, grant(guest.linkedTo(writer, commit.Write))
	for range authority.LinksMax {
		last = h.amend(writer, link, last)
	}
	if _, err := h.try(writer, link, last); !errors.Is(err, authority.ErrRole) {
		t.Errorf("one link too many: %v", err)
	}
	for range authority.AmendmentsMax - 1 {
		last = h.add(manager, commit.Amendment{After: []commit.ID{last}, Grants: link.Grants})
	}
	last = h.amend(manager, link, last) // the writer's amendments do not count
	if _, err := h.try(owner, link, last); !errors.Is(err, authority.ErrInvalid) {
		t.Errorf("one grant too many: %v", err)
	}
	h.amend(owner, remove(manager), last)
}

func (d device) key() ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(d)}, ed25519.SeedSize))
}

// signed returns an amendment in the author's name, which makes the recovery key and one owner if it is the first.
func signed(t *testing.T, author, signer device, doc commit.ID, after ...commit.ID) block.Block {
	t.Helper()
	card := func(d device) commit.Card { return commit.NewCard(d.key(), commit.Person{}) }
	c := &commit.Commit{Gen: 1, Author: card(author).Device, Envelope: new(commit.Envelope)}
	grants := []commit.Grant{{Card: card(author), Role: commit.Owner}, {Card: card(recovery), Role: commit.Recovery}}
	if len(after) > 0 {
		c.Gen, c.Parents = 2, []commit.Parent{{ID: after[0]}}
		grants = []commit.Grant{{Card: card(guest), Role: commit.Write}}
	}
	slices.SortFunc(grants, commit.Grant.Compare)
	commit.SignAmendment(signer.key(), doc, c, commit.Amendment{After: after, Grants: grants})
	b, err := c.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestProve(t *testing.T) {
	first := signed(t, owner, owner, commit.ID{})
	doc, _ := commit.IDOf(first.Cid())
	var base authority.Roster
	if err := base.Prove(doc, first); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		b     block.Block
		added int
		want  error
	}{
		"an invitation":        {signed(t, owner, owner, doc, doc), 1, nil},
		"a known amendment":    {first, 0, nil},
		"by a stranger":        {signed(t, guest, guest, doc, doc), 0, authority.ErrRole},
		"a wrong signature":    {signed(t, owner, guest, doc, doc), 0, commit.ErrMalformed},
		"for another document": {signed(t, owner, owner, commit.ID{1}, doc), 0, commit.ErrMalformed},
		"an unknown ancestor":  {signed(t, owner, owner, doc, commit.ID{1}), 0, authority.ErrInvalid},
		"another first commit": {signed(t, guest, guest, commit.ID{}), 0, authority.ErrInvalid},
	} {
		r := base.Clone()
		if err := r.Prove(doc, c.b); !errors.Is(err, c.want) || r.Len() != base.Len()+c.added {
			t.Errorf("%s: %d amendments and %v, want %v", name, r.Len(), err, c.want)
		}
	}
}
