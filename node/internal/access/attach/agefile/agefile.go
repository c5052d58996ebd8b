// Package agefile encrypts and decrypts attachments. An attachment is an age file (c2sp.org/age) whose only stanza is
// empty, because its file key travels in the document:
//
//	age-encryption.org/v1\n
//	-> p2pnode\n
//	\n
//	--- <HMAC of the header under the file key, 43 characters of base64>\n
//	nonce (16 bytes)
//	chunks of 64 KiB in ChaCha20-Poly1305, each with a tag of 16 bytes; the last one is marked
//
// Invariant: a reader returns only authenticated bytes, and io.EOF only at the authenticated end.
package agefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"filippo.io/age"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	stanzaType = "p2pnode"
	preamble   = "age-encryption.org/v1\n-> " + stanzaType + "\n\n--- "
	headerSize = len(preamble) + 43 + 1
	nonceSize  = 16
	chunkSize  = 64 << 10
	tagSize    = 16
)

// ErrDamaged means that a file is truncated or altered, or does not match its key and size.
var ErrDamaged = errors.New("the attachment is damaged or does not match its key")

// EncryptedSize returns the size of the file for a plaintext of this size.
func EncryptedSize(size int64) int64 {
	chunks := max(1, (size+chunkSize-1)/chunkSize)
	return int64(headerSize) + nonceSize + size + chunks*tagSize
}

// PlainSize is the inverse of EncryptedSize.
func PlainSize(encrypted int64) int64 {
	payload := encrypted - int64(headerSize) - nonceSize
	chunks := (payload + chunkSize + tagSize - 1) / (chunkSize + tagSize)
	return payload - chunks*tagSize
}

// keyCatcher is a recipient that keeps the file key instead of wrapping it.
type keyCatcher struct{ key commit.BlobKey }

func (k *keyCatcher) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	k.key = commit.BlobKey(fileKey)
	return []*age.Stanza{{Type: stanzaType}}, nil
}

// Encrypt returns the encryption of plain under a new random key. It holds one chunk in memory.
func Encrypt(plain io.Reader) (io.Reader, commit.BlobKey, error) {
	var k keyCatcher
	r, err := age.EncryptReader(plain, &k)
	return r, k.key, err
}

// Decrypt opens a file whose plaintext must have this size. It reads the header and the last chunk, and then only the
// chunks that are asked for. Errors of file are passed on; all others match ErrDamaged.
func Decrypt(file io.ReadSeeker, key commit.BlobKey, size int64) (*io.SectionReader, error) {
	encrypted, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	if size < 0 || size > encrypted || encrypted != EncryptedSize(size) {
		return nil, fmt.Errorf("%w: %d encrypted bytes cannot hold %d bytes", ErrDamaged, encrypted, size)
	}
	from, header := &source{file: file}, make([]byte, headerSize)
	if _, err := from.ReadAt(header, 0); err != nil {
		return nil, classify(err)
	}
	// age would read a header of any length into memory.
	if !bytes.HasPrefix(header, []byte(preamble)) || header[headerSize-1] != '\n' {
		return nil, fmt.Errorf("%w: unknown header", ErrDamaged)
	}
	plain, _, err := age.DecryptReaderAt(from, encrypted, age.NewInjectedFileKeyIdentity(key[:]))
	if err != nil {
		return nil, classify(err)
	}
	return io.NewSectionReader(classified{plain}, 0, size), nil
}

// source reads by seeking, so that a file which reads ahead continues to do so while offsets are consecutive.
type source struct {
	mu   sync.Mutex // held across I/O: the file has one offset
	file io.ReadSeeker
}

// sourceError is a failure to get bytes, as opposed to bad bytes.
type sourceError struct{ error }

func (s *source) ReadAt(p []byte, offset int64) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err = s.file.Seek(offset, io.SeekStart); err == nil {
		n, err = io.ReadFull(s.file, p)
	}
	switch err {
	case nil:
		return n, nil
	case io.EOF, io.ErrUnexpectedEOF:
		return n, io.ErrUnexpectedEOF
	}
	return n, sourceError{err}
}

// classify never wraps io.EOF, which callers would take for the end.
func classify(err error) error {
	if e, ok := errors.AsType[sourceError](err); ok {
		return e.error
	}
	return fmt.Errorf("%w: %v", ErrDamaged, err)
}

type classified struct{ plain io.ReaderAt }

func (c classified) ReadAt(p []byte, offset int64) (int, error) {
	n, err := c.plain.ReadAt(p, offset)
	switch {
	case n == len(p):
		return n, nil
	case err == io.EOF:
		return n, err
	}
	return n, classify(err)
}
