package wire_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

func TestDecodeParts(t *testing.T) {
	b := newBlock(t, []byte("x"), block.Prefix{Codec: cid.Raw})
	want := wire.Message{Full: true}
	for i := range 35_000 {
		want.Entries = append(want.Entries, wire.Entry{Cid: b.Cid(), Priority: int32(i)})
		want.Presences = append(want.Presences, wire.Presence{Cid: b.Cid(), Have: i%3 == 0})
		want.Payloads = append(want.Payloads, wire.Payload{Prefix: b.Cid().Prefix(), Data: []byte{byte(i)}})
	}
	in := encode(t, &want, wire.Protocol120)
	_, head := binary.Uvarint(in)
	var got wire.Message
	err := wire.DecodeParts(in[head:], func(m wire.Message) error {
		if len(m.Entries) > wire.EntriesMax || len(m.Presences) > wire.PresencesMax || len(m.Payloads) > wire.PayloadsMax {
			t.Errorf("a part has %d entries, %d presences and %d blocks", len(m.Entries), len(m.Presences), len(m.Payloads))
		}
		if first := got.Empty(); m.Full != first {
			t.Errorf("first part: %v, full: %v", first, m.Full)
		}
		got = wire.Message{
			Full: got.Full || m.Full, Entries: append(got.Entries, m.Entries...),
			Presences: append(got.Presences, m.Presences...), Payloads: append(got.Payloads, m.Payloads...),
		}
		return nil
	})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the parts do not add up to the message: %v", err)
	}
	calls := 0
	err = wire.DecodeParts(in[head:], func(wire.Message) error { calls++; return bytes.ErrTooLarge })
	if calls != 1 || !errors.Is(err, bytes.ErrTooLarge) {
		t.Errorf("%d calls after an error, and %v", calls, err)
	}
}
