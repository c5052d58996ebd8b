package partial

import (
	"bytes"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

func nobody(peer.ID) bool { return false }

// FuzzLiars: a wrong leaf always convicts its liar, and never the honest peer before or after it.
func FuzzLiars(f *testing.F) {
	for _, lie := range []string{"", "defgh", "dxfgh", "de", "defghi", "abcdefghijk"} {
		f.Add([]byte("abcdefgh"), []byte(lie), uint(3))
	}
	f.Fuzz(func(t *testing.T, leaf, lie []byte, cut uint) {
		at := int(cut % uint(len(leaf)+1))
		liarLast := Prefix{}.Join("honest", 0, leaf).Join("liar", at, lie)
		at = min(at, len(lie))
		liarFirst := Prefix{}.Join("liar", 0, lie).Join("honest", at, leaf[at:])

		for _, joined := range []Prefix{liarLast, liarFirst} {
			var want []peer.ID
			if !bytes.Equal(joined.Data, leaf) {
				want = []peer.ID{"liar"}
			}
			if got := joined.Evidence().Liars(leaf); !slices.Equal(got, want) {
				t.Errorf("%q for %q: the liars are %v, want %v", joined.Data, leaf, got, want)
			}
		}
	})
}

func TestLimitsSpareAwaitedBeginnings(t *testing.T) {
	for _, size := range []int{2 * gainMin, 1 << 20} {
		s := Set{Awaited: func(k Key) bool { return k.Leaf == 0 }}
		for leaf := range 1000 {
			s.Extend(Key{Leaf: leaf}, frame.Part{Size: size, Data: make([]byte, gainMin)})
		}

		if want := min(countMax, sizeMax/size); len(s.entries) != want {
			t.Errorf("%d leaves of %d bytes are kept, want %d", len(s.entries), size, want)
		}
		for leaf, want := range map[int]int{0: gainMin, 1: 0, 999: gainMin} {
			if got := s.Resume(Key{Leaf: leaf}, nobody); got != want {
				t.Errorf("leaf %d resumes at %d, want %d", leaf, got, want)
			}
		}
	}
}

func TestResumeCopiesBorrowedBytes(t *testing.T) {
	var s Set
	ann, bob, data := Key{Peer: "ann"}, Key{Peer: "bob"}, make([]byte, gainMin)
	s.Extend(ann, frame.Part{Size: 1 << 20, Data: data})
	s.Extend(ann, frame.Part{Size: 1 << 20, Offset: 2 * gainMin, Data: data}) // leaves a gap
	s.Resume(bob, nobody)

	data[0]++
	if got := s.Base(bob).Data; !bytes.Equal(got, make([]byte, gainMin)) {
		t.Errorf("the base has changed with the frame, or has %d bytes", len(got))
	}
}
