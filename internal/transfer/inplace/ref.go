package inplace

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// ErrNotLeaf means a block that holds no bytes of a file, or has links. It must be stored as a copy.
var ErrNotLeaf = errors.New("the block is not a leaf of a file")

// ref is a leaf in a file. The block is head, the file's bytes, and tail.
type ref struct {
	file       *File
	cid        cid.Cid
	offset     int64
	size       int    // bytes in the file
	head, tail string // the dag-pb frame; empty for a raw leaf
	sum        [16]byte
	saved      bool // it was read from the state or the index, and file is a copy of the file's record
}

// Payload returns the bytes that a leaf contributes to its file. ok is false for other blocks and for an empty leaf.
func Payload(b block.Block) (data []byte, ok bool) {
	if _, inline := block.Inline(b.Cid()); inline || !b.Cid().Defined() {
		return nil, false
	}
	if b.Cid().Type() == cid.Raw {
		return b.RawData(), b.Size() > 0
	}
	n, err := codec.Decode(b)
	if err != nil || len(n.Links) > 0 || (n.Type != codec.TypeFile && n.Type != codec.TypeRaw) {
		return nil, false
	}
	return n.Data, len(n.Data) > 0 && b.Size()-len(n.Data) <= codec.WrapSizeMax
}

// Add notes that the file holds the payload of leaf b at offset. The block can be read at once. Of equal leaves in one
// file, the first is used.
func (f *File) Add(b block.Block, offset int64) error {
	data, ok := Payload(b)
	if !ok {
		return ErrNotLeaf
	}

	r := &ref{file: f, cid: b.Cid(), offset: offset, size: len(data)}
	if whole := b.RawData(); len(whole) > len(data) {
		at := bytes.Index(whole, data) // any match gives the same block
		r.head, r.tail = string(whole[:at]), string(whole[at+len(data):])
	}
	var err error
	if r.sum, err = f.sum(data); err != nil {
		return err
	}

	r.setVerdict(0)
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if f.refs[r.hash()] == nil {
		f.store.link(r)
	}
	return nil
}

// verdict returns the result of the leaf's last read, so that an unchanged file need not be read again. A positive
// number is a version of the file (see versionOf) that holds the leaf. A negative number is the negated version of one
// that is known to differ. With 0, only the stamped version is trusted.
func (r *ref) verdict() int64     { return r.file.store.verdicts.get(r.sum) }
func (r *ref) setVerdict(v int64) { r.file.store.verdicts.set(r.sum, v) }

func (r *ref) hash() string   { return hashOf(r.cid) }
func (r *ref) blockSize() int { return len(r.head) + r.size + len(r.tail) }

// probe returns an error if the file's attributes, or an earlier read of this version, show that read would fail.
func (r *ref) probe() error {
	path, stamp := r.file.place()
	info, err := statIf(path, stamp.at(path))
	if err == nil && (info.Size() < r.offset+int64(r.size) || r.verdict() == -versionOf(info)) {
		err = ErrChanged
	}
	if err != nil {
		return r.file.fail(err)
	}
	return nil
}

// check returns the error that read would, but trusts a version of the file that is known to hold the leaf.
func (r *ref) check() error {
	path, stamp := r.file.place()
	info, err := statIf(path, stamp.at(path))
	if err != nil {
		return r.file.fail(err)
	}

	now, last := versionOf(info), r.verdict()
	knownToHold := last == now
	knownToDiffer := last == -now
	if knownToHold || (!knownToDiffer && stampOf(info) == stamp) {
		return nil
	}
	_, err = r.read(nil)
	return err
}

// read appends the block's bytes to dst.
func (r *ref) read(dst []byte) ([]byte, error) {
	path, stamp := r.file.place()
	f, info, err := openIf(path, stamp.at(path))
	if err != nil {
		return nil, r.file.fail(err)
	}
	defer f.Close()

	// The file's bytes go straight into dst, between the head and the tail.
	dst = append(slices.Grow(dst, r.blockSize()), r.head...)
	data := dst[len(dst) : len(dst)+r.size]
	n, err := r.file.store.reader.ReadAt(f, info.Size(), data, r.offset)
	if err != nil && err != io.EOF {
		return nil, r.file.fail(causeOf(err))
	}

	// A file that has become too short fails this check too.
	if sum, err := r.file.sum(data[:n]); err != nil || sum != r.sum {
		r.setVerdict(-versionOf(info))
		return nil, r.file.fail(ErrChanged)
	}
	if stampOf(info) == stamp {
		r.setVerdict(0) // check trusts this version anyway
	} else {
		r.setVerdict(versionOf(info))
	}
	r.file.found()
	return append(dst[:len(dst)+r.size], r.tail...), nil
}

// block reads the block and verifies it as c.
func (r *ref) block(c cid.Cid) (block.Block, error) {
	data, err := r.read(nil)
	if err != nil {
		return block.Block{}, err
	}
	b, err := block.Verify(c, data)
	if err != nil {
		return block.Block{}, r.file.fail(ErrChanged)
	}
	return b, nil
}
