package ticket

import (
	"bytes"
	"testing"
)

// The checksum keeps FuzzFind from reaching these fields.
func FuzzReadEncrypted(f *testing.F) {
	f.Add(Doc{Link: true, Heads: [][32]byte{{1}}}.appendEncrypted(nil))
	f.Add([]byte{0, 0, 1, 2, 0, 0, 7, byTCP, 127, 0, 0, 1, 0, 80})
	f.Fuzz(func(t *testing.T, b []byte) {
		var d, again Doc
		r := newReader(b)
		if d.readEncrypted(r); r.Err() != nil {
			return
		}
		r = newReader(d.appendEncrypted(nil))
		if again.readEncrypted(r); r.Err() != nil || r.Len() > 0 || !bytes.Equal(again.appendEncrypted(nil), d.appendEncrypted(nil)) {
			t.Errorf("got %+v, and then %+v", d, again)
		}
	})
}
