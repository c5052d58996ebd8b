package p2phost

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/benbjohnson/clock"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	webtransport "github.com/libp2p/go-libp2p/p2p/transport/webtransport"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// libp2p derives a host's WebTransport certificates from its key and the date, so they survive a restart. An address
// has the hashes of the present certificate and the next.
const (
	// certLife is the most that browsers allow for a certificate that they know by its hash.
	certLife = 14 * 24 * time.Hour
	// certMargin is the time at each end of that in which a certificate is not used, since clocks differ.
	certMargin = time.Hour
	// certUse is the time between two rotations.
	certUse = certLife - 2*certMargin
	// certClockStep is how far a CertClock may lag. It is small against certMargin.
	certClockStep = time.Minute
)

// CertClock rotates a host's WebTransport certificates by the wall clock. libp2p's own timer stands still while the
// machine sleeps and ignores a corrected clock, so the host would go on with an expired certificate.
type CertClock struct{ stepped *clock.Mock }

// NewCertClock returns a clock that stands at the present time until Run.
func NewCertClock() *CertClock {
	c := &CertClock{clock.NewMock()}
	c.set(time.Now())
	return c
}

// Run follows the wall clock until ctx ends.
func (c *CertClock) Run(ctx context.Context) {
	for backoff.Sleep(ctx, certClockStep) {
		c.set(time.Now())
	}
}

func (c *CertClock) set(now time.Time) { c.stepped.Set(now.Round(0)) }

// transport is WebTransport with this clock, or with libp2p's if c is nil.
func (c *CertClock) transport() libp2p.Option {
	if c == nil {
		return libp2p.Transport(webtransport.New)
	}
	return libp2p.Transport(webtransport.New, webtransport.WithClock(c.stepped))
}

// CertsExpire returns when the peer with a key stops using the certificates that its WebTransport addresses name now.
// That is in two to four weeks. libp2p does not export its schedule; a test compares this with its certificates.
func CertsExpire(key crypto.PubKey, now time.Time) (time.Time, error) {
	raw, err := key.Raw()
	if err != nil {
		return time.Time{}, fmt.Errorf("read public key: %w", err)
	}

	offset := time.Duration(binary.LittleEndian.Uint16(raw)) * time.Minute % certLife
	first := time.Unix(0, 0).Add(offset + certMargin)
	rotated := now.Add(-(now.Sub(first) % certUse))
	return rotated.Add(2 * certUse).Round(0), nil
}
