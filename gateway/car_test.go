package gateway_test

import (
	"slices"
	"testing"

	ft "github.com/ipfs/boxo/ipld/unixfs"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// cborMap adds a map in which one key, given as CBOR, has a link or a list of links.
func (d *dag) cborMap(key string, links ...cid.Cid) cid.Cid {
	data := append([]byte{0xa1}, key...)
	if len(links) != 1 {
		data = append(data, 0x80+byte(len(links)))
	}
	for _, c := range links {
		data = append(append(data, 0xd8, 42, 0x58, byte(c.ByteLen()+1), 0), c.Bytes()...)
	}
	return d.block(data, cid.DagCBOR)
}

func (d *dag) bytesOf(c cid.Cid) []byte {
	b, err := d.store.Get(d.t.Context(), c)
	must.Succeed(d.t, err)
	return b.RawData()
}

const keyOne, keyA = "\x01", "\x61a"

func TestCARWithIntegerKeys(t *testing.T) {
	d := newDAG(t)
	leaf, last := d.block([]byte("leaf"), cid.Raw), d.block([]byte("last"), cid.Raw)
	inner := d.cborMap(keyOne, leaf)
	odd := d.cborMap(keyOne, inner, last, inner)
	mid := d.cborMap(keyA, odd)
	top := d.cborMap(keyA, mid)
	mixed := d.block(slices.Concat([]byte("\xa2\x01\x01"), d.bytesOf(mid)[1:]), cid.DagCBOR)
	folder := d.node(ft.FolderPBData(), &ipld.Link{Name: "odd", Cid: odd}).Cid()
	blob := d.block([]byte("blob 4\x00text"), cid.GitRaw)
	archive := d.node(ft.FolderPBData(), &ipld.Link{Name: "git", Cid: blob}).Cid()
	local := d.memory()
	s := newSite(t, always(local.move(mid, inner)), local, gateway.Options{})
	for _, c := range []struct {
		rest string
		root cid.Cid
		want []cid.Cid
	}{
		{"?format=car", odd, []cid.Cid{odd, inner, leaf, last}},
		{"?format=car&car-dups=y", odd, []cid.Cid{odd, inner, leaf, last, inner, leaf}},
		{"?format=car&dag-scope=block", odd, []cid.Cid{odd}},
		{"?format=car&dag-scope=entity", odd, []cid.Cid{odd}},
		{"?format=car", top, []cid.Cid{top, mid, odd, inner, leaf, last}},
		{"?format=car", folder, []cid.Cid{folder, odd, inner, leaf, last}},
		{"/a?format=car", odd, []cid.Cid{mixed, odd, inner, leaf, last}},
		{"?format=car", blob, []cid.Cid{blob}},
		{"?format=car", archive, []cid.Cid{archive, blob}},
		{"/git?format=car", blob, []cid.Cid{archive, blob}},
		{"/a/a?format=car", odd, []cid.Cid{top, mid, odd, inner, leaf, last}},
		{"/a/a?format=car&dag-scope=block&car-dups=y", odd, []cid.Cid{top, mid, odd}},
	} {
		a := s.get("/ipfs/"+c.want[0].String()+c.rest).want(t, 200)
		roots, blocks, err := readCAR(t, a.body)
		if err != nil || a.err != nil || !slices.Equal(roots, []cid.Cid{c.root}) || !slices.Equal(blocks, c.want) {
			t.Errorf("%s: roots %v, blocks %v, errors %v, %v", c.rest, roots, blocks, err, a.err)
		}
	}
}

// A CAR of CBOR breaks off where any other does.
func TestCAROfCBORBreaksOff(t *testing.T) {
	d := newDAG(t)
	gone := d.block([]byte("gone"), cid.Raw)
	deep, wide := d.cborMap(keyOne), d.cborMap(keyOne)
	for range 1001 {
		deep = d.cborMap(keyOne, deep)
	}
	for range 40 {
		wide = d.cborMap(keyOne, wide, wide)
	}
	roots := []cid.Cid{deep, wide, d.cborMap(keyOne, gone), d.cborMap(keyOne, d.block([]byte{0xa1}, cid.DagCBOR))}
	local := d.memory()
	local.delete(gone)
	s := newSite(t, always(missing("no peers")), local, gateway.Options{StreamBlocksMax: 1000})
	for _, c := range roots {
		s.get("/ipfs/"+c.String()+"?format=car&car-dups=y").want(t, 200).wantBroken(t)
	}
}
