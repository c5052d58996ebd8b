package agefile

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"filippo.io/age"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

func encrypt(t testing.TB, size int) (plain, file []byte, key commit.BlobKey) {
	plain = make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(plain)
	r, key, err := Encrypt(bytes.NewReader(plain))
	if err == nil {
		file, err = io.ReadAll(r)
	}
	if err != nil {
		t.Fatal(err)
	}
	return plain, file, key
}

func decrypt(file []byte, key commit.BlobKey, size int) ([]byte, error) {
	r, err := Decrypt(bytes.NewReader(file), key, int64(size))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func TestRoundTrip(t *testing.T) {
	for _, size := range []int{0, 1, chunkSize - 1, chunkSize, chunkSize + 1, 3 * chunkSize} {
		plain, file, key := encrypt(t, size)
		if EncryptedSize(int64(size)) != int64(len(file)) || PlainSize(int64(len(file))) != int64(size) {
			t.Errorf("%d bytes become %d, which the formulas do not say", size, len(file))
		}
		if got, err := decrypt(file, key, size); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("%d bytes: %v", size, err)
		}
		if _, err := age.Decrypt(bytes.NewReader(file), age.NewInjectedFileKeyIdentity(key[:])); err != nil {
			t.Errorf("%d bytes are no age file: %v", size, err)
		}
		if _, again, other := encrypt(t, size); other == key || bytes.Equal(again, file) {
			t.Errorf("%d bytes: the key is not fresh", size)
		}
	}
}

func TestSeek(t *testing.T) {
	plain, file, key := encrypt(t, 1000)
	r, err := Decrypt(bytes.NewReader(file), key, 1000)
	if err == nil {
		err = iotest.TestReader(r, plain)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestDamageIsAnError(t *testing.T) {
	const size, sealed, start = 3 * chunkSize, chunkSize + tagSize, headerSize + nonceSize
	plain, file, key := encrypt(t, size)
	check := func(what string, file []byte, size int) {
		got, err := decrypt(file, key, size)
		if !errors.Is(err, ErrDamaged) || errors.Is(err, io.EOF) || !bytes.HasPrefix(plain, got) {
			t.Errorf("%s: read %d bytes, %v", what, len(got), err)
		}
	}
	check("another size", file, size-1)
	check("a negative size", file, -1)
	check("cut at a chunk, with a matching size", file[:start+2*sealed], 2*chunkSize)
	check("extended, with a matching size", slices.Concat(file, file[start:start+sealed]), 4*chunkSize)
	check("swapped chunks", slices.Concat(file[:start], file[start+sealed:start+2*sealed], file[start:start+sealed], file[start+2*sealed:]), size)
	for _, at := range []int{0, len(preamble), headerSize - 1, headerSize, start, start + sealed, len(file) - 1} {
		flipped := slices.Clone(file)
		flipped[at] ^= 1
		check("a flipped bit", flipped, size)
	}
}

// failing fails every read that touches a byte.
type failing struct {
	*bytes.Reader
	at int64
}

var errAway = errors.New("the peer is away")

func (f failing) Read(p []byte) (int, error) {
	if offset := f.Size() - int64(f.Len()); offset <= f.at && f.at < offset+int64(len(p)) {
		return 0, errAway
	}
	return f.Reader.Read(p)
}

func TestMissingBytesAreNoDamage(t *testing.T) {
	_, file, key := encrypt(t, 3*chunkSize)
	for _, at := range []int{0, 2 * chunkSize, len(file) - 1} {
		r, err := Decrypt(failing{bytes.NewReader(file), int64(at)}, key, 3*chunkSize)
		if err == nil {
			_, err = io.ReadAll(r)
		}
		if err != errAway {
			t.Errorf("byte %d is missing: %v", at, err)
		}
	}
}

// The vector of docs/protocols/private-format.md.
const (
	vectorKey   = "\x00\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f"
	vectorPlain = "attachment"
	vectorFile  = "age-encryption.org/v1\n-> p2pnode\n\n--- uRY21SM3qQgfkrG2gE9KeVBF6+WMkJdBjs19QIM5zzo\n" +
		"\x10\x11\x12\x13\x14\x15\x16\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f" +
		"\xe4\xcd\x4b\xbf\x51\xb6\x78\x95\xf2\xe2\x10\xaf\x1d\xcd\x2e\x10\xb4\x86\x2c\xc1\x11\x34\x99\xd7\xd4\x6d"
)

func FuzzDecrypt(f *testing.F) {
	key := commit.BlobKey([]byte(vectorKey))
	if got, err := decrypt([]byte(vectorFile), key, len(vectorPlain)); string(got) != vectorPlain {
		f.Fatalf("the test vector gives %q: %v", got, err)
	}
	f.Add([]byte(vectorFile))
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, err := decrypt(file, key, int(PlainSize(int64(len(file))))); err == nil && string(file) != vectorFile {
			t.Errorf("accepted %q", file)
		}
	})
}
