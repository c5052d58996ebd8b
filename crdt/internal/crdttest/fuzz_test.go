package crdttest

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"
	"testing/cryptotest"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// splice replaces some bytes of data.
func splice(data []byte, at, cut uint, insert []byte) []byte {
	at %= uint(len(data))
	return slices.Concat(data[:at], insert, data[at+min(cut, uint(len(data))-at):])
}

// eventful returns a document with a removal that voids an edit, a vote, and a commit that is locked for C.
func eventful(t *testing.T) *script {
	cryptotest.SetGlobalRandom(t, 0)
	s := newScript(t)
	start := s.all
	s.write(s.c, "void")
	s.pull(s.b, s.all)
	s.remove(s.b, s.c, start)
	s.write(s.b, "locked")
	s.retire(s.b)
	s.settle()
	return s
}

// A damaged snapshot whose checksum is right gives an error or a document, and no panic.
func FuzzPrivateSnapshot(f *testing.F) {
	for at := uint(0); at < 4000; at += 397 {
		f.Add(at%2 == 0, at, uint(1), []byte{1})
	}
	var s *script
	f.Fuzz(func(t *testing.T, locked bool, at, cut uint, insert []byte) {
		if s == nil {
			s = eventful(t)
		}
		d := s.a
		if locked {
			d = s.c
		}
		snapshot, err := d.doc.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		heads, _ := d.doc.Heads()
		data := splice(snapshot[:len(snapshot)-crc32.Size], at, cut, insert)
		data = binary.BigEndian.AppendUint32(data, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
		doc, err := crdt.Restore(data, heads, d.author(), d.replica)
		if err != nil {
			return
		}
		doc.View()
		doc.Devices()
		doc.Owes()
		doc.Horizon()
	})
}

// A writer's amendment, changed at will and signed again, never proves more than the role write for anyone new.
func FuzzProve(f *testing.F) {
	for at := uint(0); at < 260; at += 13 {
		f.Add(at, uint(1), []byte{3})
	}
	var s *script
	var link *record
	f.Fuzz(func(t *testing.T, at, cut uint, insert []byte) {
		if s == nil {
			cryptotest.SetGlobalRandom(t, 0)
			s = newScript(t)
			link = s.invite(s.c, s.device("C2"), commit.Write)
		}
		c := *link.Commit
		c.Envelope = &commit.Envelope{Control: splice(link.Envelope.Control, at, cut, insert)}
		if control, err := commit.ParseControl(&c); err == nil && control.Amendment != nil {
			commit.SignAmendment(s.c.key, s.id, &c, *control.Amendment)
		}
		b, err := c.Encode()
		if err != nil {
			return
		}
		for _, d := range []*device{s.a, s.device("C2")} {
			was := s.a.doc.Role(d.author())
			if role, err := s.a.doc.RoleWith(d.author(), []block.Block{b}); err == nil && (role < was || role > max(was, commit.Write)) {
				t.Errorf("%s had role %d, and has %d", d.name, was, role)
			}
		}
	})
}
