package block_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
	mhcore "github.com/multiformats/go-multihash/core"

	"github.com/p2pnode/p2pnode/block"
)

// digests are of "the quick brown fox", as Python's hashlib makes them.
var digests = map[uint64]string{
	multihash.SHA1:             "ced71fa7235231bed383facfdc41c4ddcc22ecf1",
	mhcore.SHA2_224:            "ea074a96cabc5a61f8298a2c470f019074642631a49e1c5e2f560865",
	multihash.SHA2_256:         "9ecb36561341d18eb65484e833efea61edc74b84cf5e6ae1b81c63533e25fc8f",
	mhcore.SHA2_384:            "15af9ec8be783f25c583626e9491dbf129dd6dd620466fdf05b3a1d0bb8381d30f4d3ec29f923ff1e09a0f6b337365a6",
	mhcore.SHA2_512_224:        "fda01e0418f0c900b85ca5960e3a7bbd3d6c3dc0b0030c03d192751c",
	mhcore.SHA2_512_256:        "e6d2f5a7173df3128e662b2307c008c040f821db57d16abb0fd8ba6cc4268f34",
	multihash.DBL_SHA2_256:     "346694ebf6f674ed1ab7998c16cd0f30f7474e0b2ee960c13d47b797f24c507a",
	multihash.SHA3_224:         "ced91e69d89c837e87cff960bd64fd9b9f92325fb9add8988d33d007",
	multihash.SHA3_256:         "e4bd866ec3fa52df3b7842aa97b448bc859a7606cefcdad1715847f4b82a6c93",
	multihash.SHA3_384:         "715cd38cbf8d0bab426b6a084d649760be555dd64b34de6db148a3fbf2cd2aa5d8b03eb6eda73a3e9a8769c00b4c2113",
	multihash.SHA3_512:         "f7cac5ad830422a5408b36a60a60620687be180765a3e2895bc3bdbd857c9e08246c83064d4e3612f0cb927f3ead208413ab98624bf7b0617af0f03f62080976",
	multihash.SHAKE_128:        "4d25ded36f77348dde6b8c085c85ba9ab3d301e5d49188bd83e6520325661c35",
	multihash.SHAKE_256:        "176b9bd954bea5d1520a759707999f470ebd8dad9aa2b80e75f9a54288a0f88ee5a475ec19206ec385fe4765fdd4dba0c5538d6c7865cbe5c66763756b9cfb1a",
	multihash.BLAKE2S_MIN + 31: "120f5443f2f28510c8435e848afd56a5a6e8e1c7e8082219398850d93a6c2395",
	multihash.BLAKE2B_MIN + 19: "35e0a81b070c771ca1ec3fd09dfd78e52686c1c3",
	multihash.BLAKE2B_MAX:      "29003e690ce77aec2d74dc601ea2ac7bdd38d6a4ad494f517cc18949643f497d0ecbacca0974933c0c15412cb366edc789c6612f588a415bd7a57e934b45651a",
}

func TestHashFunctions(t *testing.T) {
	data := []byte("the quick brown fox")
	for code, want := range digests {
		b, err := block.New(data, block.Prefix{Codec: cid.Raw, Hash: code})
		if err != nil {
			t.Fatalf("0x%x: %v", code, err)
		}
		if d, err := multihash.Decode(b.Cid().Hash()); err != nil || d.Code != code || hex.EncodeToString(d.Digest) != want {
			t.Errorf("0x%x: got %x, %v, want %s", code, d.Digest, err, want)
		}
		if _, err := block.Verify(b.Cid(), data); err != nil {
			t.Errorf("0x%x: %v", code, err)
		}
		var mismatch *block.MismatchError
		if _, err := block.Verify(b.Cid(), data[1:]); !errors.As(err, &mismatch) {
			t.Errorf("0x%x: other bytes: got %v, want a MismatchError", code, err)
		}
	}
}

// Functions that hashlib has not agree with the multihash library's own.
func TestNewAgreesWithMultihash(t *testing.T) {
	data := []byte("the quick brown fox")
	for _, code := range []uint64{multihash.KECCAK_256, multihash.KECCAK_512, multihash.BLAKE3, multihash.BLAKE2B_MIN + 31} {
		b, err := block.New(data, block.Prefix{Codec: cid.Raw, Hash: code})
		if err != nil {
			t.Fatalf("0x%x: %v", code, err)
		}
		want, err := cid.V1Builder{Codec: cid.Raw, MhType: code, MhLength: -1}.Sum(data)
		if err != nil {
			t.Fatal(err)
		}
		if b.Cid() != want {
			t.Errorf("0x%x: got %s, want %s", code, b.Cid(), want)
		}
		if _, err := block.Verify(want, data); err != nil {
			t.Errorf("0x%x: %v", code, err)
		}
	}
}

func TestNewV0(t *testing.T) {
	b, err := block.New([]byte{}, block.Prefix{Codec: cid.DagProtobuf, V0: true})
	if err != nil {
		t.Fatal(err)
	}
	// The empty dag-pb node, well known to every IPFS user.
	if got, want := b.Cid().String(), "QmdfTbBqBPQ7VNxZEYEj14VmRuZBkqFbiwReogJgS1zR1n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if _, err := block.New(nil, block.Prefix{Codec: cid.Raw, V0: true}); !errors.Is(err, block.ErrHashFunction) {
		t.Errorf("CIDv0 of raw: got %v, want ErrHashFunction", err)
	}
}

func TestVerifyRefuses(t *testing.T) {
	data := []byte("data")
	sum := func(code uint64, size int) cid.Cid {
		digest := bytes.Repeat([]byte{7}, size)
		mh, err := multihash.Encode(digest, code)
		if err != nil {
			t.Fatal(err)
		}
		return cid.NewCidV1(cid.Raw, mh)
	}
	digest := sha256.Sum256(data)
	short, _ := multihash.Encode(digest[:20], multihash.SHA2_256)

	var mismatch *block.MismatchError
	if _, err := block.Verify(sum(multihash.SHA2_256, 32), data); !errors.As(err, &mismatch) {
		t.Errorf("wrong bytes: got %v, want a MismatchError", err)
	}
	for name, c := range map[string]struct {
		cid  cid.Cid
		want error
	}{
		"truncated digest": {cid.NewCidV1(cid.Raw, short), block.ErrHashFunction},
		"blake2b of 152":   {sum(multihash.BLAKE2B_MIN+18, 19), block.ErrHashFunction},
		"murmur3":          {sum(multihash.MURMUR3X64_64, 8), block.ErrHashFunction},
		"md5":              {sum(0xd5, 16), block.ErrHashFunction},
		"long identity":    {sum(multihash.IDENTITY, block.IdentitySizeMax+1), block.ErrHashFunction},
		"long CID":         {sum(multihash.IDENTITY, block.CIDSizeMax), block.ErrCIDSize},
		"undefined":        {cid.Undef, block.ErrUndefined},
	} {
		if _, err := block.Verify(c.cid, data); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		if err := block.Check(c.cid); !errors.Is(err, c.want) {
			t.Errorf("check %s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestSizeLimit(t *testing.T) {
	var size *block.SizeError
	big := make([]byte, block.SizeMax+1)
	if _, err := block.New(big, block.Prefix{Codec: cid.Raw}); !errors.As(err, &size) {
		t.Errorf("New: got %v, want a SizeError", err)
	}
	b, err := block.New(big[:block.SizeMax], block.Prefix{Codec: cid.Raw})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := block.Verify(b.Cid(), big); !errors.As(err, &size) {
		t.Errorf("Verify: got %v, want a SizeError", err)
	}
}

func TestInline(t *testing.T) {
	mh, err := multihash.Sum([]byte("tiny"), multihash.IDENTITY, -1)
	if err != nil {
		t.Fatal(err)
	}
	b, ok := block.Inline(cid.NewCidV1(cid.Raw, mh))
	if !ok || string(b.RawData()) != "tiny" {
		t.Errorf("got %q, %v", b.RawData(), ok)
	}
	if _, err := block.Verify(b.Cid(), []byte("tiny")); err != nil {
		t.Error(err)
	}
	other, err := block.New([]byte("x"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := block.Inline(other.Cid()); ok {
		t.Error("a hash carries no bytes")
	}
}

func TestNotFoundIsRecognised(t *testing.T) {
	err := fmt.Errorf("read: %w", &block.NotFoundError{})
	if !errors.Is(err, block.ErrNotFound) {
		t.Error("NotFoundError is not ErrNotFound")
	}
}

// FuzzVerify: whatever the CID and the bytes, Verify never panics and never
// admits bytes that the multihash library would not.
func FuzzVerify(f *testing.F) {
	b, err := block.New([]byte("seed"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b.Cid().Bytes(), []byte("seed"))
	f.Add([]byte{0x12, 0x20}, []byte(""))
	f.Add([]byte{1, 0x55, 0, 4, 't', 'i', 'n', 'y'}, []byte("tiny"))
	f.Fuzz(func(t *testing.T, name, data []byte) {
		c, err := cid.Cast(name)
		if err != nil {
			return
		}
		b, err := block.Verify(c, data)
		if err != nil {
			return
		}
		sum, err := c.Prefix().Sum(b.RawData())
		if err != nil || sum.Hash().B58String() != c.Hash().B58String() {
			t.Fatalf("admitted %x for %s (%v)", data, c, err)
		}
	})
}

func ExampleNew() {
	b, err := block.New([]byte("hello\n"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		panic(err)
	}
	fmt.Println(b.Cid())
	// Output: bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am
}

func ExampleVerify() {
	c := cid.MustParse("bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am")
	_, err := block.Verify(c, []byte("goodbye\n"))
	fmt.Println(err)
	// Output: verify bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am: hash mismatch (8 bytes)
}
