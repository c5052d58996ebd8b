package scenario

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// file is content that can be regenerated from its seed, for comparison.
type file struct {
	root  cid.Cid
	seed  uint64
	size  int
	chunk int // bytes of its blocks
}

// bytes generates the file's content.
func (f file) bytes() []byte {
	b := make([]byte, f.size)
	randomStream(f.seed).Read(b)
	return b
}

func randomStream(seed uint64) *rand.ChaCha8 {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	return rand.NewChaCha8(key)
}

// upload describes how a file is added: its profile and its duration.
type upload struct {
	profile build.Profile
	takes   time.Duration
}

const uploadPieces = 20

// add adds the file to a node, at the pace of the upload.
func (f *file) add(ctx context.Context, n *node.Node, u upload) error {
	from := &slowReader{ctx.Done(), bytes.NewReader(f.bytes()), u.takes / time.Duration(uploadPieces), 1 + f.size/uploadPieces, 0}
	f.chunk = u.profile.ChunkSize
	link, err := n.Add(ctx, from, node.AddOptions{Profile: u.profile})
	f.root = link.Cid
	return err
}

// slowReader delivers its input in pieces, with pauses.
type slowReader struct {
	gone  <-chan struct{}
	r     io.Reader
	pause time.Duration // before each piece
	piece int           // bytes
	left  int           // bytes of the current piece
}

var errGone = errors.New("the sender is gone")

func (s *slowReader) Read(p []byte) (int, error) {
	if s.left == 0 {
		if s.pause > 0 && !backoff.SleepUnless(s.gone, s.pause) {
			return 0, errGone
		}
		s.left = s.piece
	}
	n, err := s.r.Read(p[:min(len(p), s.left)])
	s.left -= n
	return n, err
}

// wrongError reports a range whose bytes differ from those that were added.
type wrongError struct {
	f        file
	from, to int
}

func (e *wrongError) Error() string {
	return fmt.Sprintf("wrong bytes: %d to %d of %s, which has %d", e.from, e.to, e.f.root, e.f.size)
}

// span is a part of a file, to be read at random.
type span struct{ from, to int }

// read reads and checks a file through a node: all of it in order, or the given parts. It calls moved on each progress.
func (f file) read(ctx context.Context, n *node.Node, parts []span, moved func()) error {
	open := n.OpenFile
	if parts != nil {
		open = n.OpenParts
	}
	r, err := open(ctx, unixfs.Path{Root: f.root})
	if err != nil {
		return err
	}
	defer r.Close()
	return f.compare(r, parts, moved)
}

// readLocal reads and checks the file without using the network.
func (f file) readLocal(ctx context.Context, g block.Getter) error {
	r, err := unixfs.Open(ctx, g, f.root)
	if err != nil {
		return err
	}
	defer r.Close()
	return f.compare(r, nil, func() {})
}

// movingReader calls moved after each read.
type movingReader struct {
	io.Reader
	moved func()
}

func (r movingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.moved()
	return n, err
}

// compare checks that r has the file's bytes: all of them if parts is nil, and otherwise those parts. It calls moved on
// each progress. Wrong bytes give a *wrongError, unlike a failed read.
func (f file) compare(r interface {
	io.Reader
	io.ReaderAt
}, parts []span, moved func()) error {
	want := f.bytes()
	if parts == nil {
		got, err := io.ReadAll(movingReader{r, moved})
		if err != nil {
			return fmt.Errorf("after %d of %d bytes: %w", len(got), f.size, err)
		}
		if !bytes.Equal(got, want) {
			return &wrongError{f, 0, f.size}
		}
		return nil
	}
	for _, s := range parts {
		got := make([]byte, s.to-s.from)
		n, err := r.ReadAt(got, int64(s.from))
		if err != nil && (!errors.Is(err, io.EOF) || s.to != f.size) {
			return fmt.Errorf("bytes %d to %d of %d: %w", s.from, s.to, f.size, err)
		}
		if n != len(got) || !bytes.Equal(got, want[s.from:s.to]) {
			return &wrongError{f, s.from, s.to}
		}
		moved()
	}
	return nil
}

// randomSpans picks parts of a file, including some that end or begin one byte from a block boundary.
func (f file) randomSpans(rng *rand.Rand) []span {
	parts := []span{{f.size - 1, f.size}}
	for range 1 + rng.IntN(3) {
		from := rng.IntN(f.size)
		parts = append(parts, span{from, from + 1 + rng.IntN(min(f.size-from, 100_000))})
	}
	if blocks := f.size / f.chunk; blocks > 0 {
		edge := f.chunk * (1 + rng.IntN(blocks))
		parts = append(parts, span{edge - 1, edge}, span{max(0, edge-1000), min(edge+1, f.size)})
	}
	return parts
}
