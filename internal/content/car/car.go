// Package car reads CARv1 and CARv2 (content-addressed archives) and writes CARv1. DAG exports, document archives and
// block store segments use the format.
//
//	CARv1    varint(n) | header | section | section | ...
//	header   DAG-CBOR {"roots": [CID, ...], "version": 1}
//	section  varint(n) | CID | data             n = length of CID and data together
//	CARv2    pragma | 16 bytes | offset | size | index offset | ... | CARv1 | index
//
// go-car reads archives and writes their headers. Sections are written here, since segments need their exact offsets, and
// found here in damaged files. No hashes are verified; callers pass each section to block.Verify.
//
// Invariant: a Reader holds one section of a bounded size, and returns io.EOF only at the end of a whole archive.
//
// Source: https://ipld.io/specs/transport/car/
package car

import (
	"encoding/binary"
	"io"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
)

// SectionHeaderMax is the most bytes that precede the data of a section.
const SectionHeaderMax = binary.MaxVarintLen64 + block.CIDSizeMax

// sectionMax is the largest length that a section may declare, in bytes.
const sectionMax = block.CIDSizeMax + block.SizeMax

// WriteBlock writes b as a section.
func WriteBlock(w io.Writer, b block.Block) error { return WriteSection(w, b.Cid(), b.RawData()) }

// WriteSection writes the bytes of block c, for which the caller vouches.
func WriteSection(w io.Writer, c cid.Cid, data []byte) error {
	if _, err := w.Write(appendHeader(nil, c, len(data))); err != nil {
		return err
	}
	_, err := w.Write(data)
	return err
}

// AppendSectionHeader appends the length and CID that precede the data of b.
func AppendSectionHeader(dst []byte, b block.Block) []byte {
	return appendHeader(dst, b.Cid(), b.Size())
}

func appendHeader(dst []byte, c cid.Cid, size int) []byte {
	name := c.KeyString()
	dst = binary.AppendUvarint(dst, uint64(len(name)+size))
	return append(dst, name...)
}

// ParseSectionHeader parses the length and CID at the start of p. It returns their size in
// bytes and that of the data after them, or false if no section starts here. It rejects most
// garbage without allocating, so a scan of a damaged file can try it at every offset.
func ParseSectionHeader(p []byte) (c cid.Cid, header, size int, ok bool) {
	n, width := binary.Uvarint(p)
	if width <= 0 || n == 0 || n > sectionMax {
		return cid.Undef, 0, 0, false
	}
	p = p[width:min(len(p), width+block.CIDSizeMax)]
	if len(p) < 2 {
		return cid.Undef, 0, 0, false
	}
	isV1, isV0 := p[0] == 1, p[0] == multihash.SHA2_256 && p[1] == 32
	if !isV1 && !isV0 {
		return cid.Undef, 0, 0, false
	}
	used, c, err := cid.CidFromBytes(p)
	if err != nil || uint64(used) > n {
		return cid.Undef, 0, 0, false
	}
	size = int(n) - used
	return c, width + used, size, size <= block.SizeMax
}
