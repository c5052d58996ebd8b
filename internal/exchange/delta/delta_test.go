package delta_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/delta"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/pack"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

func randomBytes(seed byte, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	return data
}

func olderOf(data []byte) *delta.Older {
	trusts := func(id peer.ID) bool { return id == "friend" }
	return delta.NewOlder([]delta.File{{Data: bytes.NewReader(data), Size: int64(len(data)), Trusts: trusts}}, nil)
}

// describe runs all rounds for a leaf, and returns the recipe and the bytes of the descriptions.
func describe(t *testing.T, older *delta.Older, from peer.ID, leaf []byte) (r delta.Recipe, size int) {
	for level := frame.Coarse; level <= frame.Fine; level++ {
		spans := r.Unmatched(level)
		if level > frame.Coarse && len(spans) == 0 {
			continue
		}

		answer := frame.Pieces{Size: len(leaf), Level: level, Pieces: delta.Describe(leaf, spans, level)}
		next, err := older.Match(r, delta.Description{From: from, Spans: spans, Answer: answer})
		if err != nil {
			t.Fatalf("level %d: %v", level, err)
		}
		r, size = next, size+answer.EncodedSize()
	}
	return r, size
}

func TestEditedLeavesAreRebuilt(t *testing.T) {
	var codec pack.Codec
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		old := randomBytes(byte(seed), 1<<20)
		if seed%4 == 0 {
			clear(old[100_000:700_000])
		}

		start := rng.IntN(300_000)
		leaf, edits := slices.Clone(old[start:start+1+rng.IntN(700_000)]), rng.IntN(1<<(seed%12))
		for range edits {
			at := rng.IntN(len(leaf))
			leaf = slices.Replace(leaf, at, min(len(leaf), at+rng.IntN(20)), randomBytes(byte(at), 1+rng.IntN(20))...)
		}

		older := olderOf(old)
		recipe, described := describe(t, older, "friend", leaf)
		var patch []byte
		if lacking := recipe.Lacking(); len(lacking) > frame.SpansMax {
			t.Fatalf("seed %d: %d spans are lacking", seed, len(lacking))
		} else if len(lacking) > 0 {
			patch = delta.Patch(&codec, leaf, lacking)
		}
		if built, err := older.Build(&codec, recipe, patch); err != nil || !bytes.Equal(built, leaf) {
			t.Errorf("seed %d: the leaf is not rebuilt: %v", seed, err)
		}
		if cost := described + len(patch); cost > 4000+1500*edits {
			t.Errorf("seed %d: %d edits have cost %d bytes", seed, edits, cost)
		}
	}
}

func TestStrangerMatchesOnlyLargePieces(t *testing.T) {
	old := randomBytes(1, 1<<20)
	leaf := slices.Insert(slices.Clone(old[5000:]), 500_000, 'x')
	recipe, _ := describe(t, olderOf(old), "stranger", leaf)
	if recipe.Known() < len(leaf)/2 {
		t.Errorf("only %d bytes are known", recipe.Known())
	}
	for _, gap := range recipe.Lacking() {
		if gap.Start > 0 && gap.End < len(leaf) && gap.Size() < 32<<10 {
			t.Errorf("a gap of %d bytes shows where the files differ", gap.Size())
		}
	}

	short := old[:20_000]
	if recipe, _ := describe(t, olderOf(short), "stranger", short); recipe.Known() > 0 {
		t.Errorf("%d bytes of a short file are matched", recipe.Known())
	}
}

// A peer that knows the beginning of a file describes a piece that ends one byte later.
func TestStrangerCannotGuessByteByByte(t *testing.T) {
	old := randomBytes(1, 1<<20)
	known := delta.Describe(old, nil, frame.Coarse)[:3]
	end := known[0].Size + known[1].Size + known[2].Size
	guess := delta.Describe(old[end:end+1000], nil, frame.Coarse)
	answer := frame.Pieces{Size: end + 1000, Level: frame.Coarse, Pieces: slices.Concat(known, guess)}

	for from, isConfirmed := range map[peer.ID]bool{"friend": true, "stranger": false} {
		recipe, err := olderOf(old).Match(delta.Recipe{}, delta.Description{From: from, Answer: answer})
		lacking := recipe.Lacking()
		if got := len(lacking) == 0 || lacking[len(lacking)-1].End <= end; err != nil || got != isConfirmed {
			t.Errorf("%s: the guess is confirmed: %t, %v", string(from), got, err)
		}
	}
}

func TestWrongDescriptionsAreRefused(t *testing.T) {
	many := slices.Repeat([]frame.Piece{{Size: 1}}, 1000)
	for name, pieces := range map[string][]frame.Piece{"too short": {{Size: 999}}, "too long": {{Size: 1001}}, "one more": {{Size: 1000}, {Size: 1}}, "too many": many} {
		answer := frame.Pieces{Size: 1000, Level: frame.Medium, Pieces: pieces}
		if _, err := olderOf(nil).Match(delta.Recipe{}, delta.Description{Answer: answer}); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// zeros is a huge file, of which only one place has other bytes.
type zeros struct {
	at   int64
	data []byte
}

func (z zeros) ReadAt(p []byte, offset int64) (int, error) {
	clear(p)
	if from, to := max(offset, z.at), min(offset+int64(len(p)), z.at+int64(len(z.data))); from < to {
		copy(p[from-offset:], z.data[from-z.at:to-z.at])
	}
	return len(p), nil
}

func TestSampledIndexFindsAllPieces(t *testing.T) {
	old := randomBytes(1, 100_000)
	file := delta.File{Data: zeros{12345, old}, Size: 1<<30 + 1<<20, Trusts: func(peer.ID) bool { return true }}
	answer := frame.Pieces{Size: len(old), Level: frame.Medium, Pieces: delta.Describe(old, nil, frame.Medium)}
	recipe, err := delta.NewOlder([]delta.File{file}, nil).Match(delta.Recipe{}, delta.Description{Answer: answer})
	if err != nil || recipe.Known() != len(old) {
		t.Errorf("%d of %d bytes are known: %v", recipe.Known(), len(old), err)
	}
}

// FuzzAnswers gives a peer's frames to Match and Build, which must keep within the leaf.
func FuzzAnswers(f *testing.F) {
	var codec pack.Codec
	old := randomBytes(1, 50_000)
	leaf, older := slices.Insert(slices.Clone(old), 20_000, 'x'), olderOf(old)
	var encoded bytes.Buffer
	if err := frame.NewWriter(&encoded).Write(frame.Pieces{Size: len(leaf), Level: frame.Medium, Pieces: delta.Describe(leaf, nil, frame.Medium)}); err != nil {
		f.Fatal(err)
	}
	f.Add(encoded.Bytes(), delta.Patch(&codec, leaf, []frame.Span{{Start: 19_000, End: 22_000}}))

	f.Fuzz(func(t *testing.T, description, patch []byte) {
		r := wire.NewReader(bytes.NewReader(description))
		length, _ := r.Length()
		body, _ := r.Bytes(length, nil)
		decoded, _ := frame.Decode(body)
		answer, _ := decoded.(frame.Pieces)
		recipe, err := older.Match(delta.Recipe{}, delta.Description{From: "friend", Answer: answer})
		if err != nil {
			return
		}

		if recipe.Known()+frame.SizeOf(recipe.Lacking()) < recipe.Size || recipe.Known() > recipe.Size {
			t.Fatalf("%d of %d bytes are known, and %v lacking", recipe.Known(), recipe.Size, recipe.Lacking())
		}
		if built, err := older.Build(&codec, recipe, patch); err == nil && len(built) != answer.Size {
			t.Fatalf("built %d bytes of %d", len(built), answer.Size)
		}
	})
}
