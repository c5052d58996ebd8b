package block_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
)

func batchData() (data [][]byte) {
	for i := range 40 {
		data = append(data, bytes.Repeat([]byte{byte(i)}, i%4*(8<<10)+i))
	}
	return data
}

func TestNewAllEqualsNew(t *testing.T) {
	data := batchData()
	for _, p := range []block.Prefix{{Codec: cid.Raw}, {Codec: cid.DagProtobuf, V0: true}, {Codec: cid.Raw, Hash: multihash.BLAKE3}} {
		blocks, err := block.NewAll(data, p)
		if err != nil || len(blocks) != len(data) {
			t.Fatalf("%+v: %d blocks, %v", p, len(blocks), err)
		}
		for i, got := range blocks {
			if want, _ := block.New(data[i], p); got.Cid() != want.Cid() || !bytes.Equal(got.RawData(), data[i]) {
				t.Errorf("%+v, element %d: %s, want %s", p, i, got, want)
			}
		}
	}
	if _, err := block.NewAll(append(data, make([]byte, block.SizeMax+1)), block.Prefix{Codec: cid.Raw}); err == nil {
		t.Error("an oversized block is no error")
	}
	if _, err := block.NewAll(data, block.Prefix{Codec: cid.Raw, V0: true}); err == nil {
		t.Error("a raw CIDv0 is no error")
	}
}

func TestVerifyAllEqualsVerify(t *testing.T) {
	data := batchData()
	var cids []cid.Cid
	for i, d := range data {
		b, err := block.New(d, block.Prefix{Codec: cid.Raw, Hash: []uint64{0, 0, multihash.SHA2_512}[i%3]})
		if err != nil {
			t.Fatal(err)
		}
		cids = append(cids, b.Cid())
	}
	truncated, _ := multihash.Sum(data[9], multihash.SHA2_256, 20)
	data[1][0]++
	data[2][0]++
	cids[3], cids[4], cids[6], cids[9] = cids[4], cids[3], cid.Undef, cid.NewCidV1(cid.Raw, truncated)
	data[7] = make([]byte, block.SizeMax+1)

	blocks, errs := block.VerifyAll(cids, data)
	failed := 0
	for i, c := range cids {
		want, err := block.Verify(c, data[i])
		if blocks[i].Cid() != want.Cid() || fmt.Sprint(errs[i]) != fmt.Sprint(err) {
			t.Errorf("element %d: %s, %v; want %s, %v", i, blocks[i], errs[i], want, err)
		}
		if errs[i] != nil {
			failed++
		}
	}
	if failed != 7 {
		t.Errorf("%d elements failed, want 7", failed)
	}
}
