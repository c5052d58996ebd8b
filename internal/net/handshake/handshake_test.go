package handshake_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"net"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"

	"github.com/p2pnode/p2pnode/internal/net/handshake"
)

const year = 365 * 24 * time.Hour

func newKey(t *testing.T) (crypto.PrivKey, peer.ID) {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return key, id
}

func newTransport(t *testing.T) (*handshake.Transport, peer.ID) {
	t.Helper()
	key, id := newKey(t)
	tr, err := handshake.New(libp2ptls.ID, key, []upgrader.StreamMuxer{{ID: yamux.ID, Muxer: yamux.DefaultTransport}})
	if err != nil {
		t.Fatal(err)
	}
	return tr, id
}

// stock is libp2p's own TLS on a machine whose clock is ahead.
func stock(t *testing.T, ahead time.Duration, expected peer.ID) (*tls.Config, peer.ID) {
	t.Helper()
	key, id := newKey(t)
	identity, err := libp2ptls.NewIdentity(key, libp2ptls.WithCertTemplate(&x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{SerialNumber: "1"},
		NotBefore: time.Now().Add(ahead - time.Hour), NotAfter: time.Now().Add(ahead + 100*year),
	}))
	if err != nil {
		t.Fatal(err)
	}
	config, _ := identity.ConfigForPeer(expected)
	return config, id
}

// pair is a connection: net.Pipe holds nothing, and both sides would wait to be read.
func pair(t *testing.T) (near, far net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if near, err = net.Dial("tcp4", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	if far, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	return near, far
}

// shake lets one of ours and another shake hands.
func shake(t *testing.T, ours func(context.Context, net.Conn) (sec.SecureConn, error), other func(net.Conn) *tls.Conn) (sec.SecureConn, *tls.Conn, error) {
	t.Helper()
	near, far := pair(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	theirs := other(far)
	done := make(chan error, 1)
	go func() { done <- theirs.HandshakeContext(ctx) }()
	c, err := ours(ctx, near)
	if err != nil {
		return nil, nil, err
	}
	return c, theirs, <-done
}

// TestOtherClocks: peers whose clocks are years apart get to know each other, whoever dials.
func TestOtherClocks(t *testing.T) {
	for _, ahead := range []time.Duration{0, 2 * time.Hour, year, -year} {
		tr, self := newTransport(t)
		dialling, dialler := stock(t, ahead, self)
		c, theirs, err := shake(t,
			func(ctx context.Context, c net.Conn) (sec.SecureConn, error) { return tr.SecureInbound(ctx, c, "") },
			func(c net.Conn) *tls.Conn { return tls.Client(c, dialling) })
		if err != nil {
			t.Fatalf("dialled by one who is %v ahead: %v", ahead, err)
		}
		if c.RemotePeer() != dialler || !dialler.MatchesPublicKey(c.RemotePublicKey()) || c.LocalPeer() != self {
			t.Errorf("took %s for %s", dialler, c.RemotePeer())
		}
		// The other goes by its own clock.
		ours := theirs.ConnectionState().PeerCertificates[0]
		for _, at := range []time.Time{time.Now().Add(-year), time.Now().Add(year)} {
			if at.Before(ours.NotBefore) || at.After(ours.NotAfter) {
				t.Errorf("the certificate is good from %v to %v", ours.NotBefore, ours.NotAfter)
			}
		}

		listening, listener := stock(t, ahead, self)
		c, _, err = shake(t,
			func(ctx context.Context, c net.Conn) (sec.SecureConn, error) {
				return tr.SecureOutbound(ctx, c, listener)
			},
			func(c net.Conn) *tls.Conn { return tls.Server(c, listening) })
		if err != nil || c.RemotePeer() != listener {
			t.Errorf("dial one who is %v ahead: %v", ahead, err)
		}
	}
}

// TestMuxer: two of ours agree on how to multiplex in the handshake, one of another kind afterwards.
func TestMuxer(t *testing.T) {
	a, _ := newTransport(t)
	b, id := newTransport(t)
	near, far := pair(t)
	got := make(chan sec.SecureConn, 1)
	go func() {
		c, err := b.SecureInbound(t.Context(), far, "")
		if err != nil {
			t.Error(err)
		}
		got <- c
	}()
	c, err := a.SecureOutbound(t.Context(), near, id)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []sec.SecureConn{c, <-got} {
		if s := c.ConnState(); s.StreamMultiplexer != yamux.ID || !s.UsedEarlyMuxerNegotiation {
			t.Errorf("agreed on %+v", s)
		}
	}
	config, _ := stock(t, 0, "")
	c, _, err = shake(t,
		func(ctx context.Context, c net.Conn) (sec.SecureConn, error) { return a.SecureInbound(ctx, c, "") },
		func(c net.Conn) *tls.Conn { return tls.Client(c, config) })
	if err != nil || c.ConnState().StreamMultiplexer != "" {
		t.Errorf("agreed with one that names none: %v", err)
	}
}

// TestStrangersAreRefused: that dates say nothing opens no door.
func TestStrangersAreRefused(t *testing.T) {
	tr, _ := newTransport(t)
	_, wanted := newKey(t)
	config, _ := stock(t, 0, "")
	_, _, err := shake(t,
		func(ctx context.Context, c net.Conn) (sec.SecureConn, error) {
			return tr.SecureOutbound(ctx, c, wanted)
		},
		func(c net.Conn) *tls.Conn { return tls.Server(c, config) })
	if mismatch := (sec.ErrPeerIDMismatch{}); !errors.As(err, &mismatch) || mismatch.Expected != wanted {
		t.Errorf("dial one who is somebody else: %v", err)
	}

	victim, _ := newKey(t)
	own, other := ecKey(t), ecKey(t)
	stolen, err := libp2ptls.GenerateSignedExtension(victim, other.Public())
	if err != nil {
		t.Fatal(err)
	}
	for name, extensions := range map[string][]pkix.Extension{"with the proof of another": {stolen}, "without a proof": nil} {
		template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-year), NotAfter: time.Now().Add(year), ExtraExtensions: extensions}
		der, err := x509.CreateCertificate(rand.Reader, template, template, own.Public(), own)
		if err != nil {
			t.Fatal(err)
		}
		forged := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, NextProtos: []string{"libp2p"},
			Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: own}}}
		c, _, err := shake(t,
			func(ctx context.Context, c net.Conn) (sec.SecureConn, error) { return tr.SecureInbound(ctx, c, "") },
			func(c net.Conn) *tls.Conn { return tls.Client(c, forged) })
		if err == nil {
			t.Errorf("%s: it got in as %s", name, c.RemotePeer())
		}
	}
}

func ecKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return k
}
