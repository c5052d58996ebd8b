// Package handshake is libp2p's TLS handshake, made tolerant of clock skew.
//
// libp2p dates a certificate by the issuer's clock and validates it by the receiver's, so an hour of skew prevents a
// connection. The dates add no security: a peer creates its certificate at startup and proves ownership of its key by
// signature. This package's certificates are therefore always valid, and Transport ignores the dates of remote ones.
// The wire protocol is unchanged and interoperates with any libp2p peer.
//
// Invariant: a peer that completes the handshake has proven its peer ID.
package handshake

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"
)

// QUIC returns an option that makes the certificate of libp2p's QUIC transport valid at all times. That transport has
// no option for the validation of remote certificates: see IsClock.
func QUIC() libp2pquic.Option { return libp2pquic.WithTLSIdentityOption(timeless) }

// timeless gives an identity a certificate that is valid from 1975 to 4096, like those of rust-libp2p. Each identity
// gets its own template, because libp2p modifies it.
func timeless(c *libp2ptls.IdentityConfig) {
	serial := func() *big.Int {
		var b [8]byte
		_, _ = rand.Read(b[:]) // it never fails
		b[0] &= 0x3f
		return new(big.Int).SetBytes(b[:])
	}
	c.CertTemplate = &x509.Certificate{
		SerialNumber: serial(),
		NotBefore:    time.Date(1975, 1, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:     time.Date(4096, 1, 1, 0, 0, 0, 0, time.UTC),
		Subject:      pkix.Name{SerialNumber: serial().String()}, // some refuse an issuer without a name
	}
}

// Transport secures connections that are not encrypted by themselves, such as TCP's.
type Transport struct {
	id       protocol.ID
	self     peer.ID
	muxers   []string
	identity *libp2ptls.Identity
	buffers  sync.Pool // see corked
}

var _ sec.SecureTransport = (*Transport)(nil)

// New is the constructor to pass to libp2p.Security, with the protocol ID of libp2p's TLS.
func New(id protocol.ID, key crypto.PrivKey, muxers []upgrader.StreamMuxer) (*Transport, error) {
	self, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("create TLS identity: %w", err)
	}
	identity, err := libp2ptls.NewIdentity(key, timeless)
	if err != nil {
		return nil, fmt.Errorf("make TLS certificate: %w", err)
	}
	t := &Transport{id: id, self: self, identity: identity}
	for _, m := range muxers {
		t.muxers = append(t.muxers, string(m.ID))
	}
	return t, nil
}

// ID implements sec.SecureTransport.
func (t *Transport) ID() protocol.ID { return t.id }

// SecureInbound runs the server's side of the handshake. Of the muxers that both sides have, it takes the one that the
// client prefers. An empty p admits any peer.
func (t *Transport) SecureInbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	var remote crypto.PubKey
	config := t.config(p, &remote)
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		for _, name := range hello.SupportedProtos {
			if slices.Contains(t.muxers, name) {
				config.NextProtos = []string{name}
				break
			}
		}
		return config, nil
	}
	below := &corked{Conn: c, buffers: &t.buffers}
	return t.shake(ctx, below, tls.Server(below, config), &remote)
}

// SecureOutbound runs the client's side of the handshake with p. A refusal by the server shows only at the first read.
func (t *Transport) SecureOutbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	var remote crypto.PubKey
	below := &corked{Conn: c, buffers: &t.buffers}
	return t.shake(ctx, below, tls.Client(below, t.config(p, &remote)), &remote)
}

// config returns libp2p's TLS configuration for one connection, with a verifier that ignores dates. The verifier
// requires the peer p, unless p is empty, and stores the peer's public key in remote.
func (t *Transport) config(p peer.ID, remote *crypto.PubKey) *tls.Config {
	config, _ := t.identity.ConfigForPeer(p)
	config.NextProtos = append(slices.Clone(t.muxers), config.NextProtos...)
	config.VerifyPeerCertificate = func(raw [][]byte, _ [][]*x509.Certificate) error {
		key, err := judge(raw)
		if err != nil {
			return err
		}
		if p != "" && !p.MatchesPublicKey(key) {
			actual, err := peer.IDFromPublicKey(key)
			if err != nil {
				return fmt.Errorf("derive peer ID: %w", err)
			}
			return sec.ErrPeerIDMismatch{Expected: p, Actual: actual}
		}
		*remote = key
		return nil
	}
	return config
}

// judge verifies a certificate as libp2p does, at a time at which it is valid.
func judge(raw [][]byte) (_ crypto.PubKey, err error) {
	defer func() {
		if r := recover(); r != nil { // a stranger's certificate must not end the process
			err = fmt.Errorf("read certificate: %v", r)
		}
	}()
	chain := make([]*x509.Certificate, len(raw))
	for i := range raw {
		c, err := x509.ParseCertificate(raw[i])
		if err != nil {
			return nil, fmt.Errorf("read certificate: %w", err)
		}
		c.NotBefore, c.NotAfter = time.Time{}, time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
		chain[i] = c
	}
	return libp2ptls.PubKeyFromCertChain(chain)
}

// shake runs the handshake on c, and closes raw if it fails. The verifier of c's configuration sets *remote.
func (t *Transport) shake(ctx context.Context, raw *corked, c *tls.Conn, remote *crypto.PubKey) (sec.SecureConn, error) {
	if err := c.HandshakeContext(ctx); err != nil {
		raw.Close() // the handshake's error matters more
		return nil, err
	}
	id, err := peer.IDFromPublicKey(*remote) // a successful handshake has set it
	if err != nil {
		raw.Close()
		return nil, fmt.Errorf("derive peer ID: %w", err)
	}

	s := &conn{Conn: c, below: raw, local: t.self, remote: id, key: *remote}
	// A peer without early muxer negotiation names "libp2p". The muxer is then negotiated after the handshake.
	if name := c.ConnectionState().NegotiatedProtocol; slices.Contains(t.muxers, name) {
		s.state = network.ConnectionState{StreamMultiplexer: protocol.ID(name), UsedEarlyMuxerNegotiation: true}
	}
	return s, nil
}

// IsClock reports whether a connection failed because this machine's clock is behind the peer's. That happens over QUIC
// with other implementations, shortly after they have started.
func IsClock(err error) bool {
	// libp2p hides the error's type, so that it is not sent to the peer.
	return err != nil && strings.Contains(err.Error(), "certificate has expired or is not yet valid")
}

// conn is a connection to an authenticated peer.
type conn struct {
	*tls.Conn
	below         *corked
	writing       sync.Mutex // held by Write
	local, remote peer.ID
	key           crypto.PubKey
	state         network.ConnectionState
}

func (c *conn) LocalPeer() peer.ID                 { return c.local }
func (c *conn) RemotePeer() peer.ID                { return c.remote }
func (c *conn) RemotePublicKey() crypto.PubKey     { return c.key }
func (c *conn) ConnState() network.ConnectionState { return c.state }
