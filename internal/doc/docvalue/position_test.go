package docvalue

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// Positions of lying members have any digits, yet there is room before, between and behind them.
func TestBetweenAnyPositions(t *testing.T) {
	rng, digits := rand.New(rand.NewPCG(1, 1)), []int64{-digitMax, 1 - digitMax, -1, 0, 1, 2, stride, digitMax - 1, digitMax}
	random := func() (p position) {
		for range rng.IntN(5) {
			p = append(p, digits[rng.IntN(len(digits))])
		}
		return p.sortKey(fmt.Sprint(rng.Int()))
	}
	for range 50_000 {
		a, b := random(), random()
		if slices.Compare(a, b) > 0 {
			a, b = b, a
		}
		for _, ends := range [][2]position{{a, b}, {nil, a}, {b, nil}} {
			low, high := ends[0], ends[1]
			p := between(low, high, runID(rng.IntN(4)-1))
			m, _ := docitem.ParseMove(docitem.Move{To: docitem.Place{Digits: p}}.Encode())
			key, parsed := p.sortKey("new"), placeOf("new", m.To).key
			if !slices.Equal(parsed, key) || slices.Compare(low, key) >= 0 || high != nil && slices.Compare(key, high) >= 0 {
				t.Fatalf("between %v and %v: %v, read back as %v", low, high, key, parsed)
			}
		}
	}
}

func TestPositionsStayShort(t *testing.T) {
	const items = 3000
	rng := rand.New(rand.NewPCG(1, 1))
	for _, c := range []struct {
		name    string
		index   func(n int) int
		writers int
		sizeMax int // bytes
	}{
		{"append", func(n int) int { return n }, 1, 16},
		{"append in turns", func(n int) int { return n }, 2, 16},
		{"prepend in turns", func(int) int { return 0 }, 2, 16},
		{"behind the first, in turns", func(n int) int { return min(n, 1) }, 2, 32},
		{"anywhere", func(n int) int { return rng.IntN(n + 1) }, 3, 64},
		{"in the middle, the worst case", func(n int) int { return n / 2 }, 2, items / 4},
		{"in the middle, alone", func(n int) int { return n / 2 }, 1, items / 4},
	} {
		list, size := New(List), 0
		for i := range items {
			id := fmt.Sprint(i)
			list, _ = list.Insert(id, "", c.index(i), nil, Tag(1e9*(1+i%c.writers)))
			size = max(size, len(list.item(id).first(placeKey).Scalar().([]byte)))
		}
		if size > c.sizeMax || list.Len() != items {
			t.Errorf("%s: %d items, with positions of up to %d bytes; want at most %d", c.name, list.Len(), size, c.sizeMax)
		}
	}
}

// New items go to one side of a boundary, and old ones move to its other side.
func TestPositionsStayShortAtABoundary(t *testing.T) {
	for variant := range 6 {
		writers, mirrored := 1+variant/2, variant%2 == 1
		rng, list, size := rand.New(rand.NewPCG(1, 1)), New(List), 0
		for i := range 1500 {
			id, tag := fmt.Sprint(i), Tag(1e9*(1+rng.IntN(writers)))
			if list, _ = list.Insert(id, "", min(i, 10), nil, tag); i < 20 {
				continue
			}
			ids := slices.Collect(list.Children("", 0))
			if mirrored {
				slices.Reverse(ids)
			}
			list, _ = list.With(ids[20], nil).Move(ids[0], "", 10-variant%2, tag)
			size = max(size, len(list.item(id).first(placeKey).Scalar().([]byte)), len(list.item(ids[0]).first(placeKey).Scalar().([]byte)))
		}
		if size > 48 {
			t.Errorf("%d writers, mirrored %t: positions of up to %d bytes", writers, mirrored, size)
		}
	}
}

func FuzzParseMove(f *testing.F) {
	f.Add(docitem.Move{Clock: 7, To: docitem.Place{Parent: "parent", Digits: position{1, -2}}, From: &docitem.Place{Digits: position{digitMax}}}.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		m, ok := docitem.ParseMove(data)
		if again, _ := docitem.ParseMove(m.Encode()); ok && !reflect.DeepEqual(again, m) {
			t.Errorf("%+v is read back as %+v", m, again)
		}
	})
}
