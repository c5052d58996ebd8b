package fabric_test

import (
	"net/netip"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// The machine's resolver would know this name, so a refusal shows that it was not asked.
func TestANameIsNotResolved(t *testing.T) {
	f := fabric.New(fabric.Options{})
	defer f.Close()
	key, _, err := crypto.GenerateEd25519Key(nil)
	must.Succeed(t, err)
	transport := f.NIC(netip.MustParseAddr("20.0.0.1"), fabric.Line{}).NewTransport("", key, nil)

	if transport.CanDial(ma.StringCast("/dns4/localhost/tcp/4001")) {
		t.Error("the fabric can dial a name")
	}
	if !transport.CanDial(ma.StringCast("/ip4/20.0.0.2/tcp/4001")) {
		t.Error("the fabric cannot dial an IP address")
	}
}
