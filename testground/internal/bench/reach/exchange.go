package reach

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/testground/internal/bench/external"
)

const (
	placeMax  = 150 * time.Second // until a relay grants a reservation; Kubo is slow
	settleFor = 3 * time.Second   // between an add and the first fetch
	fetchMax  = 60 * time.Second
	lookTime  = 200 * time.Millisecond
)

// Exchange is the transfer of one file from one home to another.
type Exchange struct {
	Program        string // of the public peer, and by default of the homes
	Adds, Fetches  string // the programs at home
	Adder, Fetcher Home
	Relay          bool // whether the public peer is a relay
	Size           int  // bytes
}

// Run has one home add a file, and the other fetch it. A failed fetch is a result, not an error.
func (e Exchange) Run(ctx context.Context, b Bench) (r Result, err error) {
	adds, fetches := cmp.Or(e.Adds, e.Program), cmp.Or(e.Fetches, e.Program)
	s, err := b.settle(ctx, cast{e.Program, e.Relay, []Home{e.Adder, e.Fetcher}, []string{adds, fetches}, e.Size})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	adder, fetcher := s.homes[0], s.homes[1]
	if e.Adder != Open && e.Relay {
		if err := place(ctx, adder); err != nil {
			return r, err
		}
		r.Place = time.Since(s.began).Seconds()
	}
	cid, err := adder.add(ctx, adder, s.file)
	if err != nil {
		return r, err
	}
	if err := wait(ctx, settleFor); err != nil {
		return r, err
	}
	r.fetch(ctx, fetcher, s.lab.Hosts()[2], cid, e.Size, s.sum)
	if r.How, err = fetcher.how(ctx, fetcher, idOf(adder)); err != nil {
		return r, err
	}
	if fetches == Kubo && r.How == Direct && e.Adder != Open && e.Fetcher != Open {
		r.How = Punched // there is no other direct way
	}
	s.look(&r)
	return r, ctx.Err()
}

// place waits until a daemon announces a relay address.
func place(ctx context.Context, d external.Daemon) error {
	ctx, cancel := context.WithTimeoutCause(ctx, placeMax, errors.New("no relay reservation"))
	defer cancel()
	for {
		out, err := d.Command(ctx, "id")
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("wait for a reachable address: %w\n%s\n%s", context.Cause(ctx), out, d.Tail())
		case err != nil:
			return err
		case strings.Contains(out, "/p2p-circuit"):
			return nil
		}
		if err := wait(ctx, lookTime); err != nil {
			return err
		}
	}
}

func wait(ctx context.Context, d time.Duration) error {
	backoff.Sleep(ctx, d)
	return context.Cause(ctx)
}

// fetch has a daemon print a file, and records the times and the rate.
func (r *Result) fetch(ctx context.Context, d external.Daemon, on *netns.Host, cid string, size int, sum []byte) {
	ctx, cancel := context.WithTimeoutCause(ctx, fetchMax, fmt.Errorf("nothing more after %s", fetchMax))
	defer cancel()
	began := time.Now()
	m := meter{host: on, hash: sha256.New()}
	err := d.CommandTo(ctx, &m, "cat", cid)
	r.Took = time.Since(began).Seconds()
	if m.size > 0 {
		r.First = m.first.Sub(began).Seconds()
	}
	switch {
	case ctx.Err() != nil:
		r.Failure = context.Cause(ctx).Error()
	case err != nil:
		r.Failure = reason(err)
	case m.size != size || !bytes.Equal(m.hash.Sum(nil), sum):
		r.Failure = fmt.Sprintf("received %d bytes that differ from the %d shared", m.size, size)
	default:
		r.Rate = float64(max(0, size-m.begin)) * 8 / (r.Took - r.First)
	}
}

// reason extracts a command's final error, without the progress and warnings before it.
func reason(err error) string {
	text := strings.TrimSpace(err.Error())
	if i := strings.LastIndex(text, "rror: "); i >= 0 {
		text = text[i+len("rror: "):]
	}
	return strings.ReplaceAll(text, "\n", "; ")
}

// meter records the time of the first byte, and counts and hashes all bytes.
type meter struct {
	first time.Time
	host  *netns.Host
	// begin is how many bytes had come down the line by then. Several blocks travel at once, so
	// counting them for the time after the first would show more than the line carries.
	begin int
	size  int // bytes
	hash  hash.Hash
}

func (m *meter) Write(b []byte) (int, error) {
	if m.size == 0 {
		m.first, m.begin = time.Now(), int(m.host.Traffic().BytesIn)
	}
	m.size += len(b)
	return m.hash.Write(b)
}

// write makes a file of random bytes, and returns their hash.
func write(path string, size int) ([]byte, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	sum := sha256.New()
	_, err = io.CopyN(io.MultiWriter(f, sum), rand.NewChaCha8([32]byte{byte(size)}), int64(size))
	return sum.Sum(nil), errors.Join(err, f.Close())
}

// check compares a file with what write has returned.
func check(path string, sum []byte) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	got := sha256.New()
	if _, err := io.Copy(got, f); err != nil {
		return err
	}
	if !bytes.Equal(got.Sum(nil), sum) {
		return fmt.Errorf("%s differs from the shared file", path)
	}
	return nil
}
