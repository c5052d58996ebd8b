package namesys

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func labels(t *testing.T, s *System) (all []string) {
	for _, k := range must.Get(s.Keys(t.Context())) {
		all = append(all, k.Label)
	}
	return all
}

func TestEveryTypeOfKeyTravelsAndPublishes(t *testing.T) {
	ctx, n := t.Context(), newNetwork()
	for _, kind := range []string{"ed25519", "rsa", "secp256k1"} {
		s := newSystem(n)
		k := must.Get(s.Add(ctx, "a/b ü", must.Get(NewKey(kind, 0))))
		for _, pem := range []bool{false, true} {
			data, err := s.Export(ctx, k.Label, pem)
			if pem && kind == "secp256k1" {
				wantErr(t, "secp256k1 as PEM", err, ErrInvalid)
				continue
			}
			if again := describe("", must.Get(ParseKey(data))); again.ID != k.ID || again.Type != kind {
				t.Errorf("%s, PEM %v: got %+v", kind, pem, again)
			}
			for size := range len(data) - 1 { // a PEM file may lack its last line end
				wantErr(t, "a truncated key", second(ParseKey(data[:size])), ErrInvalid)
			}
		}
		must.Get(s.Publish(ctx, one, PublishOptions{Key: k.Name}))
		want(t, seen(t, n, k.Name), one, 0)
		_, signature, err := s.Sign(ctx, k.Label, []byte("text"))
		if err != nil || !Verify(k.Public, []byte("text"), signature) || Verify(k.Public, []byte("test"), signature) {
			t.Errorf("%s: a signature does not verify, or for another text too: %v", kind, err)
		}
	}
}

func TestBadKeysAreRefused(t *testing.T) {
	damaged := must.Get(crypto.MarshalPrivateKey(newKey()))
	damaged[10] ^= 1
	pem := must.Get(toPEM(newKey()))
	for what, data := range map[string][]byte{
		"damaged": damaged, "public": must.Get(crypto.MarshalPublicKey(newKey().GetPublic())), "huge": make([]byte, keyfile.SizeMax+1),
		"encrypted": bytes.ReplaceAll(pem, []byte("PRIVATE"), []byte("ENCRYPTED PRIVATE")),
	} {
		wantErr(t, what, second(ParseKey(data)), ErrInvalid)
	}
	if _, err := ParseKey(append([]byte("\ufeff"), bytes.ReplaceAll(pem, []byte("\n"), []byte("\r\n"))...)); err != nil {
		t.Errorf("a PEM file from Windows: %v", err)
	}
	wantErr(t, "small RSA", second(NewKey("rsa", 1024)), ErrInvalid)
	wantErr(t, "huge RSA", second(NewKey("rsa", 1<<20)), ErrInvalid)
	wantErr(t, "unknown type", second(NewKey("dsa", 0)), ErrInvalid)
}

func TestLabels(t *testing.T) {
	ctx, s, key := t.Context(), newSystem(), newKey()
	a, b := must.Get(s.Add(ctx, "a", key)), must.Get(s.Add(ctx, "b", newKey()))
	must.Get(s.Add(ctx, "a", key))
	wantErr(t, "a taken label", second(s.Add(ctx, "b", key)), ErrKeyExists)
	wantErr(t, "rename to a taken label", second(s.Rename(ctx, "a", "b", false)), ErrKeyExists)
	wantErr(t, "export the identity", second(s.Export(ctx, Self, false)), ErrInvalid)
	wantErr(t, "export the identity by name", second(s.Export(ctx, describe("", s.o.Self).Name, false)), ErrNoKey)
	wantErr(t, "remove the identity", second(s.Remove(ctx, Self)), ErrInvalid)
	for _, label := range []string{"", Self, "a\nb", "\xff", strings.Repeat("a", labelSizeMax+1)} {
		wantErr(t, "add "+label, second(s.Add(ctx, label, key)), ErrInvalid)
		wantErr(t, "rename to "+label, second(s.Rename(ctx, "a", label, true)), ErrInvalid)
	}
	must.Get(s.Rename(ctx, "a", "a", true))
	backup := backUp(t, s)
	if k := must.Get(s.Rename(ctx, "a", "b", true)); k.ID != a.ID || !slices.Equal(labels(t, s), []string{Self, "b"}) {
		t.Errorf("renamed to %+v, and has %v", k, labels(t, s))
	}

	var notes []string
	res := must.Get(s.Restore(ctx, backup, nil, func(note string) { notes = append(notes, note) }))
	if res.Keys != 1 || len(notes) != 1 || !slices.Equal(labels(t, s), []string{Self, "b", b.Name}) {
		t.Errorf("restored %+v with the notes %q, and has %v", res, notes, labels(t, s))
	}
}
