package pack_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/p2pnode/p2pnode/internal/exchange/pack"
)

func randomBytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func TestMayShrink(t *testing.T) {
	random, text := randomBytes(1<<20), bytes.Repeat([]byte("a row of a table\n"), 20_000)
	if pack.MayShrink(random) || pack.MayShrink(slices.Collect(slices.Chunk(random, 100))...) {
		t.Error("random bytes may shrink")
	}
	if !pack.MayShrink(text) || !pack.MayShrink(random, text) {
		t.Error("text may not")
	}
}

func TestCallsShareNoHistory(t *testing.T) {
	var codec pack.Codec
	secret, other := randomBytes(10_000), bytes.Repeat([]byte("other"), 1000)
	if size := len(codec.Compress(secret, secret)); size > 100 {
		t.Errorf("the dictionary's own bytes take %d", size)
	}
	for _, dictionary := range [][]byte{nil, other, nil} {
		compressed := codec.Compress(dictionary, secret)
		if len(compressed) < len(secret) {
			t.Errorf("an earlier call has helped: %d bytes", len(compressed))
		}
		if data, err := codec.Expand(dictionary, compressed, len(secret)); err != nil || !bytes.Equal(data, secret) {
			t.Errorf("the bytes have changed: %v", err)
		}
	}
}

func TestLargeWindowIsRefused(t *testing.T) {
	var bomb bytes.Buffer
	w, _ := zstd.NewWriter(&bomb, zstd.WithWindowSize(64<<20), zstd.WithEncoderConcurrency(1))
	_, _ = w.Write(make([]byte, 4<<20))
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := new(pack.Codec).Expand(nil, bomb.Bytes(), 10); err == nil {
		t.Error("a peer has made the decoder keep 64 MiB")
	}
}

func TestGovernorFindsTheFasterWay(t *testing.T) {
	const reply, compressor, ratio = 1 << 20, 150e6, 4
	for _, line := range []float64{1e6, 12e6, 30e6, 100e6, 400e6, 2e9} {
		var g pack.Governor
		began := time.Unix(1e9, 0)
		now, packed := began, min(compressor, ratio*line)
		for range 5000 {
			rate := line
			if g.Packs() {
				rate = packed
			}
			now = now.Add(time.Duration(reply / rate * float64(time.Second)))
			g.Wrote(now, reply)
		}
		if got, best := 5000*reply/now.Sub(began).Seconds(), max(line, packed); got < 0.95*best {
			t.Errorf("on a line of %.0f MB/s: %.0f MB/s, and the better way has %.0f", line/1e6, got/1e6, best/1e6)
		}
	}
}
