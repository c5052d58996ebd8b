package commit

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// blobVector is that of docs/protocols/private-format.md.
func blobVector() []byte {
	data, _ := hex.DecodeString("0701551220447f5596fb0cd9e9b5b8e5d87cbcaad2e7fe28ddc00b4a6e2cef35930a109302000102030405060708090a0b0c0d0e0f000000000000000a05612e747874")
	return data
}

func FuzzBlob(f *testing.F) {
	if b, ok := Value(blobVector()).(Blob); !ok || b.Size != 10 || b.Name != "a.txt" || b.Key[15] != 15 {
		f.Fatalf("the test vector gives %v", b)
	}
	f.Add(blobVector())
	f.Fuzz(func(t *testing.T, data []byte) {
		if !IsBlob(data) {
			return
		}
		if again, err := AppendValue(nil, Value(data)); err != nil || !bytes.Equal(again, data) || IsValue(data) {
			t.Errorf("%x becomes %x: %v", data, again, err)
		}
	})
}

func TestBlobHidesItsKey(t *testing.T) {
	b := Value(blobVector()).(Blob)
	show := func() string {
		text, _ := json.Marshal(b)
		return fmt.Sprintf("%s %v %+v %#v %x", text, b, b, &b, b)
	}
	before := show()
	if b.Key = (BlobKey{}); show() != before {
		t.Errorf("the key shows in %s", before)
	}
	if b.Name = strings.Repeat("x", BlobNameMax+1); !errors.Is(func() error { _, err := AppendValue(nil, b); return err }(), ErrMalformed) {
		t.Error("a long name is encoded")
	}
}

// Version 1 rejects a blob wherever it stands, as older builds do. A private edit must list the ones that it writes.
func TestBlobsInOperations(t *testing.T) {
	value := blobVector()
	root, other := value[1:blobKeyAt], bytes.Repeat([]byte{1}, BlobRootSize)
	listing := func(roots ...[]byte) *Commit {
		return &Commit{Envelope: &Envelope{Epoch: Digest{1}, Control: (&Control{Blobs: roots}).Encode()}}
	}
	for _, x := range []struct {
		kind Kind
		op   Op
	}{
		{Register, Op{Code: OpSet, Data: value}},
		{MultiRegister, Op{Code: OpSet, Data: value}},
		{Set, Op{Code: OpAdd, Data: value}},
		{Set, Op{Code: OpRemove, Data: value}},
		{List, Op{Code: OpInsert, Count: 2, Data: append([]byte{valueTrue}, value...)}},
	} {
		var w Writer
		w.Object(Object{Parent: -1, Kind: x.kind})
		w.Add(x.op)
		if _, err := ParseOps(w.Bytes()); !errors.Is(err, ErrMalformed) {
			t.Errorf("version 1 accepts a blob in kind %d: %v", x.kind, err)
		}
		if _, err := ParseEdit(listing(other, root), w.Bytes()); err != nil {
			t.Errorf("a listed blob in kind %d: %v", x.kind, err)
		}
		for _, c := range []*Commit{listing(), listing(other)} {
			if _, err := ParseEdit(c, w.Bytes()); (err == nil) != (x.op.Code == OpRemove) {
				t.Errorf("an unlisted blob in operation %d on kind %d: %v", x.op.Code, x.kind, err)
			}
		}
	}
}
