package zipfile

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/transfer/archive"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// The records follow PKWARE's APPNOTE.TXT, section 4.3:
//
//	(local header, content, data descriptor)…  central header…  [zip64 end, zip64 locator]  end
const (
	versionPlain = 20
	versionZip64 = 45
	madeOnUnix   = 3<<8 | versionZip64

	flagDescriptor = 1 << 3 // the checksum follows the content
	flagUTF8       = 1 << 11

	modeDir  = 0o040000
	modeFile = 0o100000

	// overflow in a field of 32 bits means that a zip64 record has the value.
	overflow = math.MaxUint32
	// timeMin is 2 January 1980, which an MS-DOS date can hold in every time zone. Entries without a time get it.
	timeMin = 315619200
)

type entry struct {
	name             string
	size, offset     uint64
	start            uint64 // the offset of the content
	mode, mtime, crc uint32
	summed           bool       // crc is known
	file             codec.Link // the content, if it lies in blocks
}

func newEntry(name string, from archive.Entry) entry {
	e := entry{name: name, size: from.Size, mode: modeFile | uint32(cmp.Or(from.Mode.Perm(), from.UsualMode())),
		mtime: uint32(min(max(from.ModTime.Unix(), timeMin), math.MaxUint32))}
	switch from.Type {
	case unixfs.TypeFile:
		e.file = codec.Link{Cid: from.Cid, Tsize: from.Tsize}
	case unixfs.TypeDir:
		e.name, e.size, e.mode = e.name+"/", 0, modeDir|0o755
	}
	e.summed = e.size == 0 || !e.file.Cid.Defined()
	return e
}

// record encodes fields of fixed sizes after a signature.
func record(signature string, fields ...any) []byte {
	b := []byte(signature)
	for _, f := range fields {
		b, _ = binary.Append(b, binary.LittleEndian, f) // it fails only for other types
	}
	return b
}

// header returns the fields that both headers have, from the version to the length of the extra fields, and then the
// name with those fields. zip64 holds both sizes, and perhaps the offset.
func (e entry) header(crc uint32, zip64 []uint64) (fixed, variable []byte) {
	version, flags, size := uint16(versionPlain), uint16(flagUTF8), uint32(e.size)
	extra := record("UT", uint16(5), uint8(1), e.mtime)
	if max(e.size, e.offset) >= overflow {
		version, size = versionZip64, overflow
		extra = append(record("\x01\x00", uint16(8*len(zip64)), zip64), extra...)
	}
	if e.size > 0 {
		flags |= flagDescriptor
	}
	t := time.Unix(int64(e.mtime), 0).UTC()
	clock, date := uint16(t.Hour()<<11|t.Minute()<<5|t.Second()/2), uint16((t.Year()-1980)<<9|int(t.Month())<<5|t.Day())
	const stored = uint16(0)
	return record("", version, flags, stored, clock, date, crc, size, size, uint16(len(e.name)), uint16(len(extra))),
		append([]byte(e.name), extra...)
}

// localHeader has the sizes too, without which a reader of a stream cannot find the end of stored content.
func (e entry) localHeader() []byte {
	fixed, variable := e.header(0, []uint64{e.size, e.size})
	return record("PK\x03\x04", fixed, variable)
}

func (e entry) descriptor() []byte {
	switch {
	case e.size == 0:
		return nil
	case max(e.size, e.offset) >= overflow:
		return record("PK\x07\x08", e.crc, e.size, e.size)
	}
	return record("PK\x07\x08", e.crc, uint32(e.size), uint32(e.size))
}

func (e entry) centralHeader() []byte {
	zip64 := []uint64{e.size, e.size}
	if e.offset >= overflow {
		zip64 = append(zip64, e.offset)
	}
	fixed, variable := e.header(e.crc, zip64)
	const comment, disk, attributes = uint16(0), uint16(0), uint16(0)
	return record("PK\x01\x02", uint16(madeOnUnix), fixed, comment, disk, attributes, e.mode<<16, uint32(min(e.offset, overflow)), variable)
}

// end returns the records after the central directory. Their zeros are numbers of disks, and the length of a comment.
func (p *Plan) end() []byte {
	count := uint64(len(p.entries))
	short := uint16(min(count, math.MaxUint16))
	end := record("PK\x05\x06", uint32(0), short, short, uint32(p.directorySize), uint32(min(p.contentSize, overflow)), uint16(0))
	if count < math.MaxUint16 && p.contentSize < overflow {
		return end
	}
	body := record("", uint16(madeOnUnix), uint16(versionZip64), uint64(0), count, count, p.directorySize, p.contentSize)
	return slices.Concat(record("PK\x06\x06", uint64(len(body)), body), record("PK\x06\x07", uint32(0), p.contentSize+p.directorySize, uint32(1)), end)
}
