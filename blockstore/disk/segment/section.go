package segment

import (
	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/car"
)

// SectionHeaderMax is the most that a section has before its data, in bytes.
const SectionHeaderMax = car.SectionHeaderMax

const sectionSizeMax = SectionHeaderMax + block.SizeMax // bytes

// Section is one block as a segment holds it.
type Section struct {
	Cid    cid.Cid
	Offset int64 // of its first byte in the segment
	Header int   // bytes before the data: varint and CID
	Data   []byte
}

// End returns where the next section begins.
func (s Section) End() int64 { return s.Offset + int64(s.Header) + int64(len(s.Data)) }

// parseSectionHeader is car.ParseSectionHeader for the CIDs that a store can hold.
func parseSectionHeader(p []byte) (c cid.Cid, header, size int, ok bool) {
	c, header, size, ok = car.ParseSectionHeader(p)
	return c, header, size, ok && block.Check(c) == nil && c.Prefix().MhType != multihash.IDENTITY
}
