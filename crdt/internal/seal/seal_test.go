package seal_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/seal"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// vectors reads the lines "name = hex" of the specification. A value may continue on indented lines.
func vectors(t *testing.T) map[string][]byte {
	page, err := os.ReadFile("../../../docs/protocols/private-format.md")
	must.Succeed(t, err)
	v := make(map[string][]byte)
	for _, m := range regexp.MustCompile(`(?m)^(\w+) += ([0-9a-f]+(?:\r?\n +[0-9a-f]+)*)`).FindAllStringSubmatch(string(page), -1) {
		v[m[1]], err = hex.DecodeString(strings.Join(strings.Fields(m[2]), ""))
		must.Succeed(t, err)
	}
	return v
}

func decode(data []byte) (*commit.Commit, error) {
	b, err := commit.Block(data)
	if err != nil {
		return nil, err
	}
	c, _, err := commit.Decode(b)
	return c, err
}

func TestVectors(t *testing.T) {
	v := vectors(t)
	signing, key, doc := ed25519.NewKeyFromSeed(v["seed"]), seal.Key(v["key"]), commit.ID(v["document"])
	card := commit.NewCard(signing, commit.Person{})
	epoch, claim := key.Epoch(), key.Claim(doc, card.Device)
	edit, err := decode(v["edit"])
	must.Succeed(t, err)
	ops, _ := key.Open(doc, edit)
	for name, got := range map[string][]byte{
		"device": card.Device[:], "x25519": card.WrapKey[:], "cardsig": card.Signature[:], "epoch": epoch[:], "claim": claim[:],
		"ops": ops, "base": key.SealBase(doc, []byte("header"), []byte("content")),
	} {
		if len(got) == 0 || !bytes.Equal(got, v[name]) {
			t.Errorf("%s is %x, the specification says %x", name, got, v[name])
		}
	}
	old, err := decode(v["oldedit"])
	must.Succeed(t, err)
	if ops, _ := key.Open(doc, old); !bytes.Equal(ops, v["ops"]) {
		t.Errorf("the edit of an early build opens as %x", ops)
	}
	wrap := commit.Wrap{Epoch: epoch, To: card.Device, Box: [commit.WrapSize]byte(v["wrap"])}
	if got, ok := seal.Unwrap(doc, wrap, commit.WrapKeyOf(signing)); !ok || got != key {
		t.Error("the wrap does not hold the key")
	}
	if _, ok := seal.Unwrap(commit.ID{}, wrap, commit.WrapKeyOf(signing)); ok {
		t.Error("the wrap opens in another document")
	}
	first, err := commit.Block(v["first"])
	must.Succeed(t, err)
	var roster authority.Roster
	if must.Succeed(t, roster.Prove(doc, first)); roster.View(roster.All()).Role(card.Device) != commit.Owner {
		t.Error("the first commit does not make its author an owner")
	}
}

func TestEveryByteOfAnEditIsAuthenticated(t *testing.T) {
	v := vectors(t)
	for i := range v["edit"] {
		data := bytes.Clone(v["edit"])
		data[i] ^= 1
		if c, err := decode(data); err == nil {
			if _, ok := seal.Key(v["key"]).Open(commit.ID(v["document"]), c); ok {
				t.Errorf("the edit opens with byte %d changed", i)
			}
		}
	}
}

func TestSessions(t *testing.T) {
	const sessionSize, edits = 20, 1<<16 + 1
	var writer, restored, reader seal.Edits
	key, doc := seal.NewKey(), commit.ID{1}
	sessions, salts := make(map[string]int), make(map[[commit.SaltSize]byte]bool)
	write := func(e *seal.Edits, k seal.Key) {
		c := &commit.Commit{Gen: 2, Envelope: new(commit.Envelope)}
		e.Seal(k, doc, c, []byte("ops"))
		sessions[string(c.Envelope.Salt[:sessionSize])]++
		salts[c.Envelope.Salt] = true
		if ops, _ := reader.Open(nil, k, doc, c); string(ops) != "ops" || c.Envelope.Epoch != k.Epoch() {
			t.Fatalf("the edit opens as %q, under epoch %x", ops, c.Envelope.Epoch)
		}
		if len(salts) == 1 {
			_, otherKey := reader.Open(nil, seal.NewKey(), doc, c)
			if _, otherDoc := reader.Open(nil, k, commit.ID{2}, c); otherKey || otherDoc {
				t.Error("a cached session opens the edit with another key, or in another document")
			}
		}
	}
	for range edits {
		write(&writer, key)
	}
	write(&restored, key)
	write(&writer, seal.NewKey())
	if len(sessions) != 4 || len(salts) != edits+2 {
		t.Errorf("%d edits have %d salts and %d sessions, want 4 sessions", edits+2, len(salts), len(sessions))
	}
}
