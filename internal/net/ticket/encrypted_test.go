package ticket_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

func encryptedDoc(t testing.TB) ticket.Doc {
	d := usualDoc(t)
	d.Encrypted, d.Heads, d.Others = true, [][32]byte{{1}, {2}}, []peer.AddrInfo{d.Peer, {ID: d.Peer.ID}}
	return d
}

func TestEncryptedDocRoundTrip(t *testing.T) {
	plain, link, offline := encryptedDoc(t), encryptedDoc(t), encryptedDoc(t)
	link.Link, link.Internet = true, true
	offline.Secret, offline.Peer.Addrs, offline.Others = nil, nil, nil
	for _, want := range []ticket.Doc{plain, link, offline} {
		if got, err := ticket.ParseDoc(want.String()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v\nwant %+v", got, err, want)
		}
		if _, err := readAsEarlier(want.String()); err == nil {
			t.Errorf("an earlier release reads %+v", want)
		}
	}
}

func TestLongEncryptedDocStaysReadable(t *testing.T) {
	d := encryptedDoc(t)
	for i := range ticket.AddrsMax {
		d.Others[1].Addrs = append(d.Others[1].Addrs, ma.StringCast(fmt.Sprintf("/dns4/%s%d.example/tcp/1", strings.Repeat("a", 240), i)))
	}
	got, err := ticket.ParseDoc(d.String())
	if d.Others = d.Others[:1]; err != nil || !reflect.DeepEqual(got, d) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, d)
	}
}
