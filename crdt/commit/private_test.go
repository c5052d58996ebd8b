package commit_test

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ed25519"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

func deviceKey() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)) }

// controls returns one control of each kind.
func controls() []commit.Control {
	card, ids := commit.NewCard(deviceKey(), commit.Person{}), []commit.ID{{1}, {2}}
	return []commit.Control{
		{Blobs: [][]byte{{1}, {2}}},
		{Epoch: commit.Digest{1}, Claim: commit.Digest{2}, Wraps: []commit.Wrap{{Epoch: commit.Digest{1}, To: card.Device}}},
		{Amendment: &commit.Amendment{After: ids, Grants: []commit.Grant{{Card: card, Role: commit.Read, Keeper: true, Addrs: "/dns/a"}}}},
		{Amendment: &commit.Amendment{After: ids, Revocation: &commit.Revocation{Person: card.Person, Cut: ids, CutAmendments: ids}}},
		{Horizon: []byte{1}},
	}
}

func commitWith(control []byte, edit bool) *commit.Commit {
	c := &commit.Commit{Gen: 2, Parents: []commit.Parent{{ID: commit.ID{1}}}, Envelope: &commit.Envelope{Control: control}}
	if edit {
		c.Envelope.Epoch, c.Envelope.Salt[0], c.Envelope.Sealed = commit.Digest{1}, 1, []byte("sealed")
	}
	return c
}

// A decoded commit encodes to the same bytes, which begin with its associated data.
func FuzzEnvelope(f *testing.F) {
	for _, control := range controls() {
		b, err := commitWith(control.Encode(), len(control.Blobs) > 0).Encode()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b.RawData())
	}
	for _, gen := range []uint64{1, 2} { // only the first may be delegated
		c := commitWith(controls()[2].Encode(), false)
		c.Gen, c.Parents, c.Envelope.Delegated = gen, c.Parents[:gen-1], true
		data := append(c.Header(), 0x40) // nothing is sealed
		b, err := commit.Block(data)
		if err == nil {
			_, _, err = commit.Decode(b)
		}
		if (err == nil) != (gen == 1) || data[1] != 3 {
			f.Fatalf("version %d in generation %d: %v", data[1], gen, err)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := commit.Block(data)
		if err != nil {
			return
		}
		c, _, err := commit.Decode(b)
		if err != nil {
			return
		}
		if again, err := c.Encode(); err != nil || !bytes.Equal(again.RawData(), data) || !bytes.HasPrefix(data, c.Header()) {
			t.Errorf("the commit encodes differently: %v", err)
		}
	})
}

// An accepted control has one encoding, and no amendment verifies without its author's signature.
func FuzzControl(f *testing.F) {
	for _, control := range controls() {
		data, edit := control.Encode(), len(control.Blobs) > 0
		if _, err := commit.ParseControl(commitWith(data, edit)); err != nil {
			f.Fatal(err)
		}
		f.Add(data, edit)
	}
	f.Fuzz(func(t *testing.T, data []byte, edit bool) {
		c := commitWith(data, edit)
		c.Author = commit.AuthorOf(deviceKey())
		control, err := commit.ParseControl(c)
		if err != nil {
			return
		}
		if !bytes.Equal(control.Encode(), data) || edit && (control.Amendment != nil || len(control.Wraps) > 0) {
			t.Error("the control encodes differently, or is membership in an edit")
		}
		if a := control.Amendment; a != nil && commit.VerifyAmendment(commit.ID{}, c, a) == nil {
			t.Error("an unsigned amendment verifies")
		}
	})
}

func FuzzCard(f *testing.F) {
	text := commit.NewCard(deviceKey(), commit.Person{}).String()
	for _, seed := range []string{text, strings.ToUpper(text[:70] + "\r\n " + text[70:])} {
		if _, err := commit.ParseCard(seed); err != nil {
			f.Fatal(err)
		}
		f.Add(seed)
	}
	f.Add(text[:100])
	f.Fuzz(func(t *testing.T, in string) {
		if card, err := commit.ParseCard(in); err == nil && card.String() != text {
			t.Errorf("%s is accepted, though no key has signed it", card)
		}
	})
}

func signedCard(wrapKey [32]byte, person commit.Person) commit.Card {
	c := commit.Card{Device: commit.AuthorOf(deviceKey()), WrapKey: wrapKey, Person: person}
	c.Signature = commit.Signature(ed25519.Sign(deviceKey(), slices.Concat([]byte("p2pnode/crdt/card/2\x00"), c.Device[:], wrapKey[:], person[:])))
	return c
}

func TestCardMustBeRemovable(t *testing.T) {
	if signedCard([32]byte{9}, commit.Person{1}).Verify() != nil || signedCard([32]byte{9}, commit.Person{}).Verify() == nil {
		t.Error("want only the card with the zero person refused")
	}
}

// A card verifies exactly if X25519 accepts its key.
func TestCardWithLowOrderKey(t *testing.T) {
	points := [][32]byte{{0}, {1}, {2}, {9}}
	for _, text := range []string{"e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800", "5f9c95bca3508c24b1d0b1559c83ef5b04445cc4581c8e86d8224eddd09f1157"} {
		b, _ := hex.DecodeString(text)
		points = append(points, [32]byte(b))
	}
	for low := 0xeb; low <= 0xff; low++ { // from p-2 on
		points = append(points, [32]byte(append([]byte{byte(low)}, bytes.Repeat([]byte{0xff}, 31)...)))
	}
	for _, point := range points {
		for range 2 {
			point[31] ^= 0x80
			public, _ := ecdh.X25519().NewPublicKey(point[:])
			_, want := commit.WrapKeyOf(deviceKey()).ECDH(public)
			if got := signedCard(point, commit.Person{1}).Verify(); (got == nil) != (want == nil) {
				t.Errorf("%x: Verify says %v, X25519 %v", point, got, want)
			}
		}
	}
}
