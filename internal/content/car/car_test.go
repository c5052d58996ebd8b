package car

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	gocar "github.com/ipld/go-car/v2"
	"github.com/ipld/go-car/v2/storage"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func sample(t testing.TB, sizes ...int) (blocks []block.Block) {
	for _, size := range sizes {
		b, err := block.New(bytes.Repeat([]byte{'x'}, size), block.Prefix{Codec: cid.Raw})
		must.Succeed(t, err)
		blocks = append(blocks, b)
	}
	return blocks
}

// oracle has go-car write an archive in both versions.
func oracle(t testing.TB, roots []cid.Cid, blocks []block.Block) (v1, v2 []byte) {
	var one, two bytes.Buffer
	w, err := storage.NewWritable(&one, roots, gocar.WriteAsCarV1(true))
	must.Succeed(t, err)
	for _, b := range blocks {
		must.Succeed(t, w.Put(t.Context(), b.Cid().KeyString(), b.RawData()))
	}
	must.Succeed(t, gocar.WrapV1(bytes.NewReader(one.Bytes()), &two))
	return one.Bytes(), two.Bytes()
}

// read returns the roots of an archive and the number of its blocks.
func read(archive []byte) (roots []cid.Cid, blocks int, err error) {
	r, err := NewReader(bytes.NewReader(archive))
	if err != nil {
		return nil, 0, err
	}
	for ; ; blocks++ {
		c, data, err := r.Next()
		if errors.Is(err, io.EOF) {
			return r.Roots, blocks, nil
		}
		if err == nil {
			_, err = block.Verify(c, data)
		}
		if err != nil {
			return nil, 0, err
		}
	}
}

func TestWriteMatchesGoCar(t *testing.T) {
	blocks, none := sample(t, 0, 5, 70_000), cid.MustParse("bafkqaaa")
	for _, root := range []cid.Cid{none, blocks[0].Cid(), cid.NewCidV0(blocks[0].Cid().Hash())} {
		var got bytes.Buffer
		must.Succeed(t, WriteHeader(&got, root))
		if (got.String() == NoRoots) != (root == none) {
			t.Errorf("%s: header %q", root, &got)
		}
		for _, b := range blocks {
			must.Succeed(t, WriteBlock(&got, b))
		}
		if want, _ := oracle(t, []cid.Cid{root}, blocks); !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s: go-car writes other bytes", root)
		}
	}
}

func TestReadWhatGoCarWrites(t *testing.T) {
	blocks := sample(t, block.SizeMax, 0, 5)
	for _, count := range []int{0, 1, 24, rootsMax} {
		want := slices.Repeat([]cid.Cid{blocks[0].Cid()}, count)
		v1, v2 := oracle(t, want, blocks)
		for name, archive := range map[string][]byte{"v1": v1, "v2": v2, "padded": slices.Concat(v1, make([]byte, 99))} {
			if roots, n, err := read(archive); err != nil || n != len(blocks) || !slices.Equal(roots, want) {
				t.Errorf("%s with %d roots: %d roots, %d blocks, %v", name, count, len(roots), n, err)
			}
			from, _ := Sections(bytes.NewReader(archive), int64(len(archive)))
			if c, _, size, ok := ParseSectionHeader(archive[from:]); !ok || c != blocks[0].Cid() || size != block.SizeMax {
				t.Errorf("%s with %d roots: the first section is not at %d", name, count, from)
			}
		}
	}
}

func TestHeaders(t *testing.T) {
	for header, valid := range map[string]bool{
		"\xa2\x67version\x01\x65roots\x80":             true,
		"\xa2\x65roots\xf6\x67version\x01":             true,
		"\xa2\x65roots\x99\x00\x00\x67version\x01":     true,
		"\xa2\x65roots\x80\x67version\x03":             false,
		"\xa2\x65roots\x81\x67version\x01":             false,
		"\xa2\x65roots\x81\xd8\x2a\x40\x67version\x01": false,
		"": false,
	} {
		if _, _, err := read(fmt.Appendf(nil, "%c%s", len(header), header)); (err == nil) != valid {
			t.Errorf("%q: %v", header, err)
		}
	}
}

// Version 1 may end between sections. Version 2 states its size, so it may not.
func TestCutOff(t *testing.T) {
	v1, v2 := oracle(t, []cid.Cid{cid.MustParse("bafkqaaa")}, sample(t, 200))
	for n := range len(v1) {
		if _, _, err := read(v1[:n]); (err == nil) != (n == len(NoRoots)) {
			t.Errorf("v1 cut at %d: %v", n, err)
		}
	}
	for n := range HeaderSizeV2 + len(v1) {
		if _, _, err := read(v2[:n]); err == nil {
			t.Errorf("v2 cut at %d: no error", n)
		}
	}
	if _, _, err := read(append(v1, 0, 0, 1)); err == nil {
		t.Error("data after padding: no error")
	}
}

// The limits hold before anything of that size has arrived.
func TestOversizedIsRefused(t *testing.T) {
	tooManyRoots, _ := oracle(t, slices.Repeat([]cid.Cid{cid.MustParse("bafkqaaa")}, rootsMax+1), nil)
	for what, archive := range map[string][]byte{
		"header":  binary.AppendUvarint(nil, headerMax+1),
		"section": binary.AppendUvarint([]byte(NoRoots), sectionMax+1),
		"roots":   tooManyRoots,
	} {
		if _, _, err := read(archive); err == nil || errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: %v, want a refusal of the size", what, err)
		}
	}
}

func FuzzReader(f *testing.F) {
	blocks := sample(f, 0, 200)
	v1, v2 := oracle(f, []cid.Cid{blocks[0].Cid()}, blocks)
	f.Add(v1)
	f.Add(v2)
	f.Add([]byte(NoRoots + "\xff\xff\x7f"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _, _ = read(data) // most are refused, and none may panic
		if from, to := Sections(bytes.NewReader(data), int64(len(data))); from < 0 || from > to || to > int64(len(data)) {
			t.Errorf("sections from %d to %d of %d", from, to, len(data))
		}
	})
}
