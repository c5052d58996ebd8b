package ticket_test

import (
	"bytes"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

func peerID(t testing.TB, seed byte) peer.ID {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(bytes.NewReader(bytes.Repeat([]byte{seed}, 32)))
	if err != nil {
		t.Fatal(err)
	}
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// usual is the ticket of somebody at home, who is reached by way of a relay.
func usual(t testing.TB) ticket.Ticket {
	t.Helper()
	hash, err := multihash.Sum([]byte("holiday"), multihash.SHA2_256, -1)
	if err != nil {
		t.Fatal(err)
	}
	relay := "/p2p/" + peerID(t, 2).String() + "/p2p-circuit"
	return ticket.Ticket{
		Root: cid.NewCidV1(cid.DagProtobuf, hash), Name: "holiday.mp4", Size: 1 << 30, Network: "p2pnode",
		Secret: ticket.Secret{1, 2, 3},
		Peer: peer.AddrInfo{ID: peerID(t, 1), Addrs: []ma.Multiaddr{
			ma.StringCast("/ip4/198.51.100.7/udp/4101/quic-v1" + relay), ma.StringCast("/ip4/198.51.100.7/tcp/4101" + relay),
			ma.StringCast("/ip4/192.168.1.20/udp/4101/quic-v1"), ma.StringCast("/ip4/192.168.1.20/tcp/4101"),
		}},
	}
}

// A usual ticket is 245 letters, of which 63 say which relay leads to its maker.
func TestLength(t *testing.T) {
	home := usual(t)
	if n := len(home.String()); n != 245 {
		t.Errorf("%d letters", n)
	}
	home.Peer.Addrs = home.Peer.Addrs[2:]
	if n := len(home.String()); n != 182 {
		t.Errorf("%d letters without a relay", n)
	}
}

func TestRoundTrip(t *testing.T) {
	plain := usual(t)
	full := plain
	full.Root, full.Folder, full.Private, full.Network = cid.NewCidV0(plain.Root.Hash()), true, true, "office"
	full.Expires, full.Proof = time.Unix(1_900_000_000, 0), true
	full.Peer.ID = peer.ID(plain.Root.Hash()) // as those of RSA keys are
	full.Peer.Addrs = []ma.Multiaddr{ma.StringCast("/ip6/2001:db8::1/tcp/1"), ma.StringCast("/dns4/home.example/tcp/4101")}
	leaf := plain
	leaf.Root, leaf.Name, leaf.Peer.Addrs = cid.NewCidV1(cid.Raw, plain.Root.Hash()), "", nil
	for _, want := range []ticket.Ticket{plain, full, leaf} {
		text := want.String()
		for _, sent := range []string{text, strings.ToUpper(text), " " + text[:50] + "\r\n " + text[50:] + "\n"} {
			if got, err := ticket.Parse(sent); err != nil || !reflect.DeepEqual(got, want) || !ticket.Is(sent) {
				t.Errorf("got %+v, %v\nwant %+v", got, err, want)
			}
		}
	}
}

// One wrong letter, one that is missing, and two that have changed places are noticed, wherever they are; and no
// error has any of the ticket.
func TestDamaged(t *testing.T) {
	whole := usual(t).String()
	mark := len("p2pget")
	for i := mark; i < len(whole); i++ {
		other := byte('a')
		if whole[i] == 'a' {
			other = '7'
		}
		damaged := []string{whole[:i] + string(other) + whole[i+1:], whole[:i] + whole[i+1:], whole[:i]}
		if i > mark && whole[i] != whole[i-1] {
			damaged = append(damaged, whole[:i-1]+string(whole[i])+string(whole[i-1])+whole[i+1:])
		}
		for _, text := range damaged {
			_, err := ticket.Parse(text)
			if !errors.Is(err, ticket.ErrDamaged) {
				t.Fatalf("letter %d: %v", i, err)
			}
			if strings.Contains(err.Error(), whole[mark:mark+8]) {
				t.Fatalf("the error quotes the ticket: %v", err)
			}
		}
	}
	if _, err := ticket.Parse("bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi"); !errors.Is(err, ticket.ErrTicket) {
		t.Errorf("a CID: %v", err)
	}
}

func TestHide(t *testing.T) {
	text := usual(t).String()
	for _, secret := range []string{text, strings.ToUpper(text), text[:60] + "\n" + text[60:], "p2precovery" + strings.Repeat("a2", 32)} {
		got := ticket.Hide("get " + secret + ": nobody has it")
		if len(got) > 40 || !strings.HasPrefix(got, "get ") || !strings.HasSuffix(got, ": nobody has it") {
			t.Errorf("got %q", got)
		}
	}
}

// The relay of a ticket is a peer that can be dialled.
func TestRelays(t *testing.T) {
	list := usual(t).Relays()
	if len(list) != 1 || list[0].ID != peerID(t, 2) || len(list[0].Addrs) != 2 || list[0].Addrs[0].String() != "/ip4/198.51.100.7/udp/4101/quic-v1" {
		t.Errorf("got %v", list)
	}
}

func TestNamelessRelayHidesNoOther(t *testing.T) {
	addrs := append(usual(t).Peer.Addrs, ma.StringCast("/ip4/198.51.100.9/tcp/1/p2p-circuit"), ma.StringCast("/p2p-circuit"))
	if list := ticket.RelaysOf(addrs); len(list) != 1 || list[0].ID != peerID(t, 2) {
		t.Errorf("got the relays %v, want the one with an ID", list)
	}
}

// FuzzParse reads arbitrary bytes with the right checksum: what is a ticket is written as one that says the same.
func FuzzParse(f *testing.F) {
	text := base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
	b, err := text.DecodeString(usual(f).String()[len("p2pget"):])
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b[:len(b)-4])
	f.Fuzz(func(t *testing.T, b []byte) {
		sum := crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))
		got, err := ticket.Parse("p2pget" + text.EncodeToString(binary.BigEndian.AppendUint32(b, sum)))
		if err != nil {
			return
		}
		again, err := ticket.Parse(got.String())
		if err != nil || again.String() != got.String() {
			t.Errorf("%x: got %+v, and then %+v, %v", b, got, again, err)
		}
	})
}
