package authority_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

func TestAPersonCannotBeClaimedInItsAbsence(t *testing.T) {
	const outsider = guest2 + 1
	invite := func(d, person device) commit.Amendment { return grant(d.linkedTo(person, commit.Write)) }

	// Each play returns the person of guest.
	for name, play := range map[string]func(*history) device{
		"linked and removed": func(h *history) device {
			h.amend(owner, remove(guest), h.amend(writer, invite(guest, writer), h.first))
			return writer
		},
		"the first device is no member": func(h *history) device {
			h.amend(guest2, invite(guest, outsider), h.amend(owner, invite(guest2, outsider), h.first))
			return outsider
		},
		"after a removal, and through a second device": func(h *history) device {
			removed := h.amend(owner, remove(writer), h.first)
			h.amend(guest2, invite(guest, writer), h.amend(owner, invite(guest2, writer), removed))
			return 0
		},
		"at another inviter": func(h *history) device {
			h.amend(owner, invite(guest2, guest2), h.first)
			h.amend(manager, invite(guest, guest2), h.first)
			return 0
		},
	} {
		h := newHistory(t)
		want := commit.Person(play(h).author())
		if got := h.View(h.All()).Person(guest.author()); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
