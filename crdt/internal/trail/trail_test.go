package trail

import "testing"

// FuzzDecode checks that no trail of a member makes a reader or the next compaction panic.
func FuzzDecode(f *testing.F) {
	by := func(node int) Edit { return Edit{node, None, None} }
	honest := &Trail{
		Nodes: []Node{{Key{1}, nil}, {Key{2}, []int{0}}, {Key{3}, []int{0}}, {Key{4}, []int{1, 2}}},
		Sequences: map[string][]Run{"t": {
			{N: 2, Insert: by(3)},
			{N: 2, Insert: by(0), Deletes: []Edit{by(1)}, Copies: []int{0, 1}},
			{N: 3, Insert: by(0), Deletes: []Edit{{1, 2, None}}},
		}},
	}
	f.Add(honest.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		decoded, err := Decode(data)
		if err != nil {
			return
		}
		for _, trail := range []*Trail{decoded, Join(decoded, honest).Prune(2, data)} {
			l := trail.Locator("t")
			for node := range trail.Nodes {
				if pos, _ := l.Locate([]int{node}, node, node%2 == 0); pos < 0 {
					t.Fatalf("position %d", pos)
				}
			}
		}
	})
}
