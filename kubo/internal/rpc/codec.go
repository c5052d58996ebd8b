package rpc

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/ipfs/go-cid"
	dagpb "github.com/ipld/go-codec-dagpb"
	"github.com/ipld/go-ipld-prime/codec"
	"github.com/ipld/go-ipld-prime/codec/cbor"
	"github.com/ipld/go-ipld-prime/codec/dagcbor"
	"github.com/ipld/go-ipld-prime/codec/dagjson"
	"github.com/ipld/go-ipld-prime/codec/json"
	"github.com/ipld/go-ipld-prime/codec/raw"
	"github.com/ipld/go-ipld-prime/datamodel"
	"github.com/ipld/go-ipld-prime/node/basicnode"
	"github.com/multiformats/go-multibase"
	"github.com/multiformats/go-multicodec"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
)

// converter turns the bytes of one codec into values, and back.
type converter struct {
	decode codec.Decoder
	encode codec.Encoder
}

func converterOf(code multicodec.Code) (converter, error) {
	switch code {
	case multicodec.Raw:
		return converter{raw.Decode, raw.Encode}, nil
	case multicodec.DagPb:
		return converter{dagpb.Decode, dagpb.Encode}, nil
	case multicodec.DagCbor:
		return converter{dagcbor.Decode, dagcbor.Encode}, nil
	case multicodec.DagJson:
		return converter{dagjson.Decode, dagjson.Encode}, nil
	case multicodec.Cbor:
		return converter{cbor.Decode, cbor.Encode}, nil
	case multicodec.Json:
		return converter{json.Decode, json.Encode}, nil
	}
	return converter{}, unsupported(fmt.Sprintf("decoding or encoding %s, only storing its blocks", code))
}

func (v converter) read(data []byte) (datamodel.Node, error) {
	builder := basicnode.Prototype.Any.NewBuilder()
	if err := v.decode(builder, bytes.NewReader(data)); err != nil {
		return nil, err
	}
	return builder.Build(), nil
}

func (v converter) write(value datamodel.Node) ([]byte, error) {
	var out bytes.Buffer
	err := v.encode(value, &out)
	return out.Bytes(), err
}

func decodeBlock(b block.Block) (datamodel.Node, error) {
	v, err := converterOf(multicodec.Code(b.Cid().Type()))
	if err != nil {
		return nil, err
	}
	value, err := v.read(b.RawData())
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", b.Cid(), err)
	}
	return value, nil
}

// parseCodec reads a codec's name or number.
func parseCodec(name string) (code multicodec.Code, _ error) {
	if err := code.Set(name); err != nil {
		return 0, fmt.Errorf("unknown multicodec: %.60q", name)
	}
	return code, nil
}

// parseHash returns the code of a hash function that may name a block. An empty name is sha2-256.
func parseHash(name string) (uint64, error) {
	if name == "" {
		return multihash.SHA2_256, nil
	}
	code, known := multihash.Names[strings.ToLower(name)]
	if !known {
		return 0, fmt.Errorf("unrecognized hash function: %.60q", name)
	}
	if _, err := block.New(nil, block.Prefix{Codec: cid.Raw, Hash: code}); err != nil {
		return 0, fmt.Errorf("use the hash function %s: %w", name, err)
	}
	return code, nil
}

// baseOf returns the multibase in which a CID of version 1 is written, or nil.
func baseOf(text string) *multibase.Encoder {
	if c, err := cid.Decode(text); err != nil || c.Version() == 0 {
		return nil
	}
	encoding, _ := cid.ExtractEncoding(text) // it was decoded
	base, err := multibase.NewEncoder(encoding)
	if err != nil {
		return nil
	}
	return &base
}

// link is a CID as dag-json writes it.
type link struct {
	Cid string `json:"/"`
}

// asRaw names a block as Kubo's store does, which keeps no codec.
func asRaw(c cid.Cid) cid.Cid { return cid.NewCidV1(cid.Raw, c.Hash()) }
