package midstate

import (
	"bytes"
	"crypto/sha256"
	"encoding"
	"errors"
	"hash"
	"math/rand/v2"
	"testing"
)

// opaque is a SHA-256 that cannot marshal its state.
type opaque struct{ hash.Hash }

// refusing has the methods, which fail.
type refusing struct{ hash.Hash }

func (refusing) MarshalBinary() ([]byte, error) { return nil, errors.ErrUnsupported }
func (refusing) UnmarshalBinary([]byte) error   { return errors.ErrUnsupported }

// newer reads the known format, and writes another.
type newer struct{ hash.Hash }

func (newer) MarshalBinary() ([]byte, error) { return []byte("sha\x09"), nil }
func (n newer) UnmarshalBinary(b []byte) error {
	return n.Hash.(encoding.BinaryUnmarshaler).UnmarshalBinary(b)
}

func TestEveryBuildGivesTheSameStatesAndDigests(t *testing.T) {
	data := make([]byte, 5*sha256.BlockSize)
	rand.NewChaCha8([32]byte{}).Read(data)
	for name, own := range map[string]func() hash.Hash{
		"standard": sha256.New,
		"opaque":   func() hash.Hash { return opaque{sha256.New()} },
		"refusing": func() hash.Hash { return refusing{sha256.New()} },
		"newer":    func() hash.Hash { return newer{sha256.New()} },
	} {
		for size := range len(data) {
			offset := size / 2 / sha256.BlockSize * sha256.BlockSize
			first, standard := resume(own(), State{1}, 0), Resume(State{}, 0)
			first.Write(data[:offset])
			standard.Write(data[:offset])
			if Of(first) != Of(standard) {
				t.Fatalf("%s: wrong state after %d bytes", name, offset)
			}

			second := resume(own(), Of(first), offset)
			second.Write(data[offset:size])
			want := sha256.Sum256(data[:size])
			got, again := second.Sum(nil), second.Sum(nil)
			if !bytes.Equal(got, want[:]) || !bytes.Equal(again, want[:]) {
				t.Fatalf("%s: wrong digest of %d bytes", name, size)
			}
		}
	}
}

func TestTheStandardHashIsUsed(t *testing.T) {
	if _, slow := Resume(State{}, 0).(*portable); slow {
		t.Error("this build's SHA-256 hides its state, or has a new format")
	}
}
