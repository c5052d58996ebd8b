package app

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

var typeCount = flag.Uint64("types", testbed.Size[uint64](60, 300), "the number of generated types")

// A model describes generated types that hold the same data. Each leaf stands for a number.
type model struct {
	types   [2]reflect.Type
	members []*model
}

func generate(r *rand.Rand, depth int) *model {
	oneOf := func(members []*model, values ...any) *model {
		pick := func() reflect.Type { return reflect.TypeOf(values[r.IntN(len(values))]) }
		return &model{[2]reflect.Type{pick(), pick()}, members}
	}
	if depth == 0 {
		return []*model{
			oneOf(nil, 0, uint16(0), 0.0, Counter(0), new(0)),
			oneOf(nil, "", Text{}, []byte{}),
			oneOf(nil, false),
			oneOf(nil, time.Time{}),
			oneOf([]*model{{}, {}}, Stamped{}),
			oneOf([]*model{{}, {}, {}}, []string{}, [3]string{}, List[string]{}),
		}[r.IntN(6)]
	}
	if r.IntN(3) == 0 {
		return structOf(generate(r, depth-1), generate(r, r.IntN(depth)))
	}
	elem, keyed := generate(r, depth-1), r.IntN(3) == 0
	m := &model{members: slices.Repeat([]*model{elem}, 1+r.IntN(4))}
	for i, t := range elem.types {
		m.types[i] = []reflect.Type{reflect.SliceOf(t), reflect.ArrayOf(len(m.members), t)}[r.IntN(2)]
		if keyed {
			m.types[i] = reflect.MapOf(reflect.TypeFor[int](), t)
		}
		if r.IntN(5) == 0 {
			m.types[i] = reflect.PointerTo(m.types[i])
		}
	}
	return m
}

func structOf(a, b *model) *model {
	m := &model{members: []*model{a, b}}
	for i := range m.types {
		m.types[i] = reflect.StructOf([]reflect.StructField{{Name: "A", Type: a.types[i]}, {Name: "B", Type: b.types[i]}})
	}
	return m
}

// leaves visits all leaves of v in order, and makes the missing ones.
func (m *model) leaves(v reflect.Value, visit func(reflect.Value)) {
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = v.Elem()
	}
	if m.members == nil {
		visit(v)
	}
	for i, member := range m.members {
		switch list, isList := v.Addr().Interface().(*List[string]); {
		case isList:
			if i == list.Len() {
				list.Append("")
			}
			id, _ := list.At(i)
			_ = list.Update(id, func(s *string) { visit(reflect.ValueOf(s).Elem()) })
		case v.Kind() == reflect.Struct:
			member.leaves(v.Field(i), visit)
		case v.Kind() == reflect.Map:
			entry := reflect.New(v.Type().Elem()).Elem()
			if old := v.MapIndex(reflect.ValueOf(i)); old.IsValid() {
				entry.Set(old)
			} else if v.IsNil() {
				v.Set(reflect.MakeMap(v.Type()))
			}
			member.leaves(entry, visit)
			v.SetMapIndex(reflect.ValueOf(i), entry)
		default:
			if i == v.Len() {
				v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			}
			member.leaves(v.Index(i), visit)
		}
	}
	if m.members != nil && v.Kind() == reflect.Slice && v.Len() > len(m.members) {
		panic(fmt.Sprintf("a merge has added elements: %v", v))
	}
}

// setLeaf gives a leaf the value that stands for n, which is zero for 0.
func setLeaf(v reflect.Value, n int) {
	switch letter := string(rune('a' + n)); {
	case n == 0:
		v.SetZero()
	case v.Type() == reflect.TypeFor[Text]():
		v.Addr().Interface().(*Text).Set(letter)
	case v.Kind() == reflect.Struct:
		v.Set(reflect.ValueOf(time.Unix(int64(n), 0).UTC()))
	case v.Kind() == reflect.Bool:
		v.SetBool(n%2 == 1)
	case v.Kind() == reflect.String || v.Kind() == reflect.Slice:
		v.Set(reflect.ValueOf(letter).Convert(v.Type()))
	default:
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	}
}

// set edits one leaf.
func (m *model) set(d *bareDoc, t reflect.Type, leaf, n int) {
	d.edit(t, func(v reflect.Value) {
		m.leaves(v, func(v reflect.Value) {
			if leaf--; leaf == -1 {
				setLeaf(v, n)
			}
		})
	})
}

// Two members use two versions of a generated type. Their edits of different leaves both survive, and two edits of
// one leaf change no other.
func TestGeneratedTypesMerge(t *testing.T) {
	testbed.SlowUnderRace(t)
	const contested = -1
	for seed := range *typeCount {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			m := structOf(generate(r, r.IntN(4)), generate(r, r.IntN(2)))
			team := newBareTeam(t, 2)
			ann, bob := team[0], team[1]
			var want []int
			// A zero array is absent, and two members who then fill it as a slice both add elements.
			least := r.IntN(2)
			if least == 0 {
				m.types[1] = m.types[0]
			}
			spread := 1 + r.IntN(3)
			ann.edit(m.types[0], func(v reflect.Value) {
				m.leaves(v, func(v reflect.Value) {
					want = append(want, least+(1+least)*r.IntN(spread))
					setLeaf(v, want[len(want)-1])
				})
			})
			ann.meet(bob)
			for range 4 {
				hers, his := r.IntN(len(want)), r.IntN(len(want))
				want[hers] = r.IntN(4)
				m.set(ann, m.types[r.IntN(2)], hers, want[hers])
				want[his] = r.IntN(4)
				m.set(bob, m.types[r.IntN(2)], his, want[his])
				if ann.meet(bob); hers == his {
					want[his] = contested
				}
				for i, d := range []*bareDoc{ann, bob} {
					_, _, v := d.read(m.types[i])
					leaf := 0
					m.leaves(v, func(got reflect.Value) {
						expected := reflect.New(got.Type()).Elem()
						if setLeaf(expected, want[leaf]); want[leaf] != contested && fmt.Sprint(got) != fmt.Sprint(expected) {
							t.Fatalf("leaf %d is %v, want %v, after edits of %d and %d in\n%v\n%v", leaf, got, expected, hers, his, m.types[i], m.types[1-i])
						}
						leaf++
					})
				}
				if hers == his { // a counter may now be negative, which not every type can read
					want[his] = 5
					m.set(ann, m.types[0], his, want[his])
					ann.meet(bob)
				}
			}
		})
	}
}
