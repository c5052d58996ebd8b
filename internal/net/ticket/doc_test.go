package ticket_test

import (
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

const alphabet = "abcdefghijklmnopqrstuvwxyz234567"

func letters() *base32.Encoding { return base32.NewEncoding(alphabet).WithPadding(base32.NoPadding) }

func usualDoc(t testing.TB) ticket.Doc {
	t.Helper()
	return ticket.Doc{ID: [32]byte{9}, Secret: &[32]byte{8}, Peer: usual(t).Peer, Network: "p2pnode"}
}

// unsealed writes a ticket as earlier releases do.
func unsealed(d ticket.Doc) string {
	b := append(append(append([]byte{1}, d.ID[:]...), 1), d.Secret[:]...)
	b = append(binary.AppendUvarint(b, uint64(len(d.Peer.ID))), d.Peer.ID...)
	for _, a := range d.Peer.Addrs {
		b = append(binary.AppendUvarint(b, uint64(len(a.Bytes()))), a.Bytes()...)
	}
	return "p2pdoc" + letters().EncodeToString(b)
}

// readAsEarlier returns the addresses that an earlier release reads from a ticket with a secret.
func readAsEarlier(text string) (addrs []ma.Multiaddr, err error) {
	b, err := letters().DecodeString(strings.TrimPrefix(text, "p2pdoc"))
	if err != nil || b[0] != 1 {
		return nil, errors.New("not a ticket")
	}
	for b = b[67+int(b[66]):]; len(b) > 0; {
		n, size := binary.Uvarint(b)
		a, err := ma.NewMultiaddrBytes(b[size : size+int(n)])
		if err != nil || len(addrs) == 8 {
			return nil, errors.New("bad address")
		}
		addrs, b = append(addrs, a), b[size+int(n):]
	}
	return addrs, nil
}

func TestDocRoundTrip(t *testing.T) {
	plain, full, internet := usualDoc(t), usualDoc(t), usualDoc(t)
	full.Network, full.Private = "office", true
	for port := range ticket.AddrsMax - len(full.Peer.Addrs) {
		full.Peer.Addrs = append(full.Peer.Addrs, ma.StringCast(fmt.Sprint("/ip6/2001:db8::1/tcp/", port)))
	}
	internet.Internet, internet.Secret = true, nil
	for _, want := range []ticket.Doc{plain, full, internet} {
		if got, err := ticket.ParseDoc(want.String()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v\nwant %+v", got, err, want)
		}
		addrs, err := readAsEarlier(want.String())
		if (err != nil) != want.Internet || err == nil && !reflect.DeepEqual(addrs[1:], want.Peer.Addrs[:min(7, len(want.Peer.Addrs))]) {
			t.Errorf("an earlier release reads %v, %v of %+v", addrs, err, want)
		}
	}
}

// No wrong letter makes a sealed ticket pass, not even as one without a seal.
func TestDocDamaged(t *testing.T) {
	d := usualDoc(t)
	d.Peer.Addrs = d.Peer.Addrs[2:]
	whole := d.String()
	for i := len("p2pdoc"); i < len(whole); i++ {
		damaged := []string{whole[:i] + whole[i+1:]}
		for _, other := range strings.ReplaceAll(alphabet, whole[i:i+1], "") {
			damaged = append(damaged, whole[:i]+string(other)+whole[i+1:])
		}
		for _, text := range damaged {
			if got, err := ticket.ParseDoc(text); !errors.Is(err, ticket.ErrDamaged) {
				t.Fatalf("letter %d: got %+v, %v", i, got, err)
			}
		}
		// Cut just before the seal, it is a whole ticket of an earlier release.
		if got, err := ticket.ParseDoc(whole[:i]); err == nil && (got.Peer.ID != d.Peer.ID || len(got.Peer.Addrs) > 0) {
			t.Fatalf("cut at letter %d: got %+v", i, got)
		}
	}
}
