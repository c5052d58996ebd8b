package scenario

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// errWrongBytes tells a fetch that has delivered other content from one that has delivered none.
var errWrongBytes = errors.New("wrong bytes")

// content is an added file, with the checksum and size that a fetch must yield.
type content struct {
	root cid.Cid
	sum  [sha256.Size]byte
	size int
}

// add has a peer add size random bytes.
func (r *Run) add(ctx context.Context, p *sim.Peer, size int) (content, error) {
	return r.addChunks(ctx, p, size, 0)
}

// addChunks is add with a block size in bytes; 0 is the software's default.
func (r *Run) addChunks(ctx context.Context, p *sim.Peer, size, chunk int) (content, error) {
	b := file{seed: r.Net.Rand().Uint64(), size: size}.bytes()
	root, err := running[sharer](p).Add(ctx, bytes.NewReader(b), chunk)
	if err != nil {
		return content{}, fmt.Errorf("%s adds %d bytes: %w", p, size, err)
	}
	return content{root, sha256.Sum256(b), size}, nil
}

// fetch has a peer read all of the content, and records the time in series. It fails if a byte is wrong or missing.
func (r *Run) fetch(ctx context.Context, p *sim.Peer, c content, series string) error {
	began := time.Now()
	if err := r.read(ctx, p, c); err != nil {
		return err
	}
	r.Measure.Add(series, r.Net.Age(), p.Number(), time.Since(began).Seconds())
	return nil
}

// download fetches content as the parameter way says. A pin is timed without the read that checks it.
func (r *Run) download(ctx context.Context, p *sim.Peer, c content, series string) error {
	if r.Text("way") != "pin" {
		return r.fetch(ctx, p, c, series)
	}
	began := time.Now()
	if err := running[keeper](p).Pin(ctx, c.root); err != nil {
		return fmt.Errorf("%s pins %s: %w", p, c.root, err)
	}
	r.Measure.Add(series, r.Net.Age(), p.Number(), time.Since(began).Seconds())
	return r.read(ctx, p, c)
}

// read has a peer read content, and fails if a byte is wrong or missing.
func (r *Run) read(ctx context.Context, p *sim.Peer, c content) error {
	f, err := running[sharer](p).Open(ctx, c.root)
	if err != nil {
		return fmt.Errorf("%s fetches %s: %w", p, c.root, err)
	}
	defer f.Close()
	h := sha256.New()
	n, err := io.Copy(h, f)
	if err != nil {
		return fmt.Errorf("%s fetches %s, after %d of %d bytes: %w", p, c.root, n, c.size, err)
	}
	if [sha256.Size]byte(h.Sum(nil)) != c.sum {
		return fmt.Errorf("%s fetched %s: %w", p, c.root, errWrongBytes)
	}
	return nil
}

// answered fetches content that may be unavailable, and reports whether it arrived. A fetch that fails within the limit
// counts as refused; one that delivers wrong bytes, or is still running at the limit, is an error.
func (r *Run) answered(ctx context.Context, p *sim.Peer, c content, most time.Duration) (came bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	err = r.fetch(ctx, p, c, "fetch_time_s")
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, errWrongBytes):
		return false, err
	case ctx.Err() != nil:
		return false, fmt.Errorf("no answer within %v: %w", most, err)
	default:
		r.Measure.Add("refused", r.Net.Age(), p.Number(), 1)
		return false, nil
	}
}

// sample periodically records the counters of all running peers, until ctx ends.
func (r *Run) sample(ctx context.Context, every time.Duration) {
	for range notify.Each(ctx, time.Tick(every)) {
		r.sampleNow()
	}
}

func (r *Run) sampleNow() {
	at := r.Net.Age()
	up := r.Net.Up()
	r.Measure.Add("peers_up", at, -1, float64(len(up)))
	for _, p := range up {
		f, knows := runs(p).(finder)
		if !knows {
			continue
		}
		t := p.NIC().Traffic()
		r.Measure.Add("connections", at, p.Number(), float64(len(p.Connected())))
		r.Measure.Add("table_peers", at, p.Number(), float64(f.Table()))
		r.Measure.Add("sent_bytes", at, p.Number(), float64(t.BytesOut))
		r.Measure.Add("received_bytes", at, p.Number(), float64(t.BytesIn))
	}
}
