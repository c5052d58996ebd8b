package docvalue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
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
			key := between(low, high, Tag(rng.IntN(3))).sortKey("new")
			parsed := parseMove("new", move{to: place{key: key}}.encode(false)).to.key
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
		{"in the middle, the worst case", func(n int) int { return n / 2 }, 2, items},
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

func FuzzParseMove(f *testing.F) {
	f.Add(move{7, place{"parent", position{1, -2, 0}, "id"}, place{"", position{digitMax, 0}, "id"}}.encode(true))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := parseMove("id", data)
		if again := parseMove("id", m.encode(true)); again.clock != m.clock || again.to.Compare(m.to) != 0 || again.from.Compare(m.from) != 0 {
			t.Errorf("%+v is read back as %+v", m, again)
		}
	})
}
