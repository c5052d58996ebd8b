package replica_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Whatever somebody does with a ticket, no error has its secret, or part of it.
func TestTicketIsSecret(t *testing.T) {
	secret := [32]byte([]byte("abcdefghijklmnopqrstuvwxyz012345"))
	ticket := replica.Ticket{Doc: commit.ID{1}, Secret: &secret, Peer: peer.AddrInfo{ID: "\x00\x01a"}}.String()
	hidden := ticket[66:100]
	inLab(t, func(l *lab) {
		a := l.person(1, replica.Options{})
		for _, text := range []string{
			ticket, ticket + "a", ticket[:110], strings.ToUpper(ticket), "p2pnode doc open " + ticket, `"` + ticket + `"`,
			ticket[:60] + "\n" + ticket[60:] + "\nx",
		} {
			_, parse := replica.ParseTicket(strings.NewReplacer("p2pdoc", "2pdoc", "P2PDOC", "2PDOC").Replace(text))
			_, open := a.Open(l.ctx, text)
			_, create := a.CreatePublic(l.ctx, text)
			_, id := replica.ParseID(text)
			for i, err := range []error{parse, open, create, id, a.Forget(l.ctx, text)} {
				if err == nil || strings.Contains(strings.ToLower(err.Error()), hidden) {
					t.Errorf("%q, %d: got %v", text, i, err)
				}
			}
			if !errors.Is(create, replica.ErrName) || !replica.HoldsTicket(text) {
				t.Errorf("%q is a name: %v", text, create)
			}
		}
		a.create("p2pdocuments")
		a.create("notes about p2pdoc, and more")
	})
	for _, text := range []string{ticket + " ", "\n" + ticket + "\r\n", ticket[:40] + "\n " + ticket[40:]} {
		if got, err := replica.ParseTicket(text); err != nil || got.String() != ticket {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}
