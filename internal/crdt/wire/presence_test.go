package wire_test

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"errors"
	"io"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

func signedPresence(sessions ...wire.Session) wire.Presence {
	p := wire.Presence{Topic: [32]byte{1}, Seq: math.MaxUint64, Readers: wire.Digest{2}, Age: wire.PresenceLife, Sessions: sessions}
	p.Sign(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	return p
}

func readFrame(data []byte) (any, error) {
	return wire.ReadFeed(bufio.NewReader(bytes.NewReader(data)))
}

// fullSessions are as many and as large as a record allows.
func fullSessions() (list []wire.Session) {
	for i := range wire.SessionsMax {
		name := strings.Repeat(string(rune('a'+i)), wire.SessionNameSizeMax)
		list = append(list, wire.Session{Name: name, Life: wire.PresenceLife, State: make([]byte, wire.StatesSizeMax/wire.SessionsMax)})
	}
	return list
}

func TestLargestPresenceFitsAFrameThatOlderBuildsSkip(t *testing.T) {
	want := signedPresence(fullSessions()...)
	if got, err := readFrame(want.Frame()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the record has changed on its way: %v", err)
	}
	if _, err := wire.ReadNews(bufio.NewReader(bytes.NewReader(want.Frame()))); err != io.EOF {
		t.Errorf("ReadNews: got %v, want the end of the feed", err)
	}
}

func TestPresenceBeyondTheLimitsIsRefused(t *testing.T) {
	big := make([]byte, wire.StateSizeMax)
	for name, sessions := range map[string][]wire.Session{
		"sessions": append(fullSessions(), wire.Session{Name: "z"}),
		"state":    {{State: append(big, 0)}},
		"states":   {{Name: "a", State: big}, {Name: "b", State: big}, {Name: "c", State: big}, {Name: "d", State: big[:2049]}},
		"name":     {{Name: strings.Repeat("n", wire.SessionNameSizeMax+1)}},
		"no UTF-8": {{Name: "\xff"}},
		"twice":    {{Name: "a"}, {Name: "a"}},
		"life":     {{Life: 2 * wire.PresenceLife}},
	} {
		p := signedPresence(sessions...)
		if _, err := readFrame(p.Frame()); !errors.Is(err, wire.ErrLimit) && !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestPresenceSignatureCoversAllButTheAge(t *testing.T) {
	want := signedPresence(wire.Session{Name: "tab", Life: wire.PresenceLife, State: []byte("here")})
	frame := want.Frame()
	for i := range frame {
		changed := slices.Clone(frame)
		changed[i] ^= 1
		got, _ := readFrame(changed)
		if p, ok := got.(wire.Presence); ok && p.Verify() && p.Age == want.Age {
			t.Errorf("byte %d is not signed", i)
		}
	}
}

func FuzzPresence(f *testing.F) {
	p := signedPresence(wire.Session{Name: "a", State: []byte{1}}, wire.Session{Name: "b", Life: wire.PresenceLife})
	f.Add(p.Frame())
	p.Lapsed = true
	f.Add(p.Frame())
	f.Add(new(wire.Presence).Frame())
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := readFrame(data)
		if p, ok := got.(wire.Presence); ok && err == nil {
			if again, err := readFrame(p.Frame()); err != nil || !reflect.DeepEqual(again, p) {
				t.Errorf("%v came back as %v: %v", p, again, err)
			}
		}
	})
}
