package commit

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"slices"
	"unicode/utf8"

	"github.com/ipfs/go-cid"
)

const (
	// BlobNameMax is the maximum length of a Blob's name in bytes.
	BlobNameMax = 255
	// BlobRootSize is the size of a Blob's root in bytes.
	BlobRootSize = 36

	// blobSizeMax keeps a file's size exact in JSON, and its encrypted size far from an overflow.
	blobSizeMax = 1<<53 - 1

	blobKeyAt  = 1 + BlobRootSize
	blobSizeAt = blobKeyAt + len(BlobKey{})
	blobNameAt = blobSizeAt + 8 + 1
)

// Blob is a value that refers to an attachment: an encrypted file that is stored outside the document. Only private
// documents hold blobs. JSON and package fmt omit the key. The encoding is:
//
//	7, root (36 bytes), key (16), size (8, big-endian), length of the name (1), name
type Blob struct {
	Root cid.Cid // of the ciphertext, a UnixFS file
	Key  BlobKey
	Size int64  // of the plaintext, in bytes
	Name string // optional; its author chooses it, so it is not safe as a path
}

// BlobKey is the file key of an attachment, in the sense of age.
type BlobKey [16]byte

// Format hides the key from logs and errors.
func (BlobKey) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, "(hidden)") }

// MarshalJSON returns {"attachment": root, "name": name, "size": size}.
func (b Blob) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"attachment": b.Root.String(), "name": b.Name, "size": b.Size})
}

// UnmarshalJSON reads the output of MarshalJSON, or null for no attachment. The key is zero afterwards, unless b had the
// same root before. An edit of package crdt/app finds the key again in its base version.
func (b *Blob) UnmarshalJSON(data []byte) error {
	var shown *struct {
		Attachment *string
		Name       string
		Size       int64
	}
	if err := json.Unmarshal(data, &shown); err != nil {
		return fmt.Errorf("read attachment: %w", err)
	}
	if shown == nil {
		*b = Blob{}
		return nil
	}
	if shown.Attachment == nil {
		return fmt.Errorf(`read attachment: the object lacks its root, under the key "attachment": %w`, ErrMalformed)
	}

	read := Blob{Size: shown.Size, Name: shown.Name}
	if text := *shown.Attachment; text != "" && text != cid.Undef.String() {
		root, err := cid.Decode(text)
		if err != nil || !isBlobRoot(root.Bytes()) {
			return fmt.Errorf("read attachment: %.80q is not the root of one: %w", text, ErrMalformed)
		}
		read.Root = root
	}

	if read.Root == b.Root {
		read.Key = b.Key
	}
	*b = read
	return nil
}

// BlobRoot decodes the root of an attachment: a CIDv1 with SHA-256, of a raw or dag-pb block.
func BlobRoot(data []byte) (_ cid.Cid, ok bool) {
	if !isBlobRoot(data) {
		return cid.Undef, false
	}
	c, err := cid.Cast(data)
	return c, err == nil
}

func isBlobRoot(b []byte) bool {
	return len(b) == BlobRootSize && b[0] == 1 && (b[1] == cid.Raw || b[1] == cid.DagProtobuf) && b[2] == 0x12 && b[3] == 32
}

func (b Blob) append(to []byte) ([]byte, error) {
	switch {
	case !isBlobRoot(b.Root.Bytes()) || b.Size < 0 || b.Size > blobSizeMax:
		return to, fmt.Errorf("encode an attachment with an invalid root or size: %w", ErrMalformed)
	case len(b.Name) > BlobNameMax || !utf8.ValidString(b.Name):
		return to, fmt.Errorf("encode an attachment: its name must be UTF-8 of at most %d bytes: %w", BlobNameMax, ErrMalformed)
	}
	to = append(append(append(to, valueBlob), b.Root.Bytes()...), b.Key[:]...)
	return append(append(binary.BigEndian.AppendUint64(to, uint64(b.Size)), byte(len(b.Name))), b.Name...), nil
}

// blobOf decodes a value that blobSize has accepted.
func blobOf(data []byte) Blob {
	root, _ := BlobRoot(data[1:blobKeyAt])
	return Blob{root, BlobKey(data[blobKeyAt:]), int64(binary.BigEndian.Uint64(data[blobSizeAt:])), string(data[blobNameAt:])}
}

// blobSize returns the size of the blob that data begins with, or 0 if there is none.
func blobSize(data []byte) int {
	if len(data) < blobNameAt || data[0] != valueBlob {
		return 0
	}
	end := blobNameAt + int(data[blobNameAt-1])
	if end > len(data) || !isBlobRoot(data[1:blobKeyAt]) || binary.BigEndian.Uint64(data[blobSizeAt:]) > blobSizeMax || !utf8.Valid(data[blobNameAt:end]) {
		return 0
	}
	return end
}

// IsBlob reports whether data encodes exactly one Blob.
func IsBlob(data []byte) bool { return len(data) > 0 && blobSize(data) == len(data) }

// BlobRoots yields the root of each Blob among concatenated values, which must be valid.
func BlobRoots(values []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if bytes.IndexByte(values, valueBlob) < 0 {
			return
		}
		for _, v := range Values(values) {
			if v[0] == valueBlob && !yield(v[1:blobKeyAt]) {
				return
			}
		}
	}
}

// Values returns the concatenated values of an operation on an object of this kind, or nil if it has none.
func (op Op) Values(kind Kind) []byte {
	if kind == List || kind == Register || kind == MultiRegister || kind == Set {
		return op.Data
	}
	return nil
}

// HasEnvelope reports, without decoding it, whether a valid commit belongs to a private document.
func HasEnvelope(encoded []byte) bool {
	return len(encoded) > 0 && encoded[0] == typeArray<<5|fieldsPrivate
}

// ParseEdit is ParseOps for the decrypted operations of c, a commit of a private document. It accepts blobs, but
// writing one requires its root in c's control: replicas without the key could not keep the attachment otherwise.
func ParseEdit(c *Commit, data []byte) (*Ops, error) {
	o, err := parseOps(data)
	if err == nil {
		err = o.CheckFormat(c)
	}
	if err == nil && o.blobs {
		err = o.checkListed(c)
	}
	if err != nil {
		return nil, err
	}
	return o, nil
}

// checkListed returns an error if the operations write a blob whose root c does not list.
func (o *Ops) checkListed(c *Commit) error {
	control, err := ParseControl(c)
	if err != nil {
		return err
	}
	for op := range o.All() {
		if op.Object < 0 || op.Code == OpRemove {
			continue
		}
		for root := range BlobRoots(op.Values(o.Objects[op.Object].Kind)) {
			if _, listed := slices.BinarySearchFunc(control.Blobs, root, bytes.Compare); !listed {
				return fmt.Errorf("parse operations: an attachment is not listed in the control: %w", ErrMalformed)
			}
		}
	}
	return nil
}
