package wire_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

func TestSeal(t *testing.T) {
	a, doc := announcement(t), commit.ID{1}
	data, err := a.Seal(doc, "ann")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := wire.OpenAnnouncement(data, doc, "ann"); err != nil || !bytes.Equal(got.Append(nil), a.Append(nil)) {
		t.Errorf("opened: %v, %v", got, err)
	}
	if again, err := a.Seal(doc, "ann"); err != nil || bytes.Equal(again, data) {
		t.Errorf("the nonce repeats, or %v", err)
	}
	if bytes.Contains(data, a.Heads[0].ID[:]) {
		t.Error("a head is readable")
	}
	if _, err := wire.OpenAnnouncement(a.Append(nil), doc, "ann"); !errors.Is(err, wire.ErrVersion) {
		t.Errorf("an announcement that is not sealed: %v", err)
	}
	if _, err := wire.OpenAnnouncement(data, commit.ID{2}, "ann"); !errors.Is(err, wire.ErrMalformed) {
		t.Errorf("another document: %v", err)
	}
	if _, err := wire.OpenAnnouncement(data, doc, "bob"); !errors.Is(err, wire.ErrMalformed) {
		t.Errorf("another publisher: %v", err)
	}
	for n := range data {
		if _, err := wire.OpenAnnouncement(data[:n], doc, "ann"); !errors.Is(err, wire.ErrMalformed) {
			t.Fatalf("%d bytes: %v", n, err)
		}
	}
}

func FuzzOpenAnnouncement(f *testing.F) {
	a, doc := announcement(f), commit.ID{1}
	data, err := a.Seal(doc, "ann")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Fuzz(func(t *testing.T, in []byte) {
		if _, err := wire.OpenAnnouncement(in, doc, "bob"); err == nil {
			t.Errorf("%x opens without having been sealed with the key", in)
		}
	})
}
