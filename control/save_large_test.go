package control_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// manyKeys returns an object of n small numbers.
func manyKeys(n int) json.RawMessage {
	m := make(map[string]int, n)
	for i := range n {
		m[fmt.Sprintf("k%x", i)] = i % 10
	}
	return must.Get(json.Marshal(m))
}

func BenchmarkSaveManyKeys(b *testing.B) {
	for _, keys := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			n := must.Get(node.Open(b.Context(), node.Options{Repo: b.TempDir(), Offline: true}))
			defer n.Close()
			c := control.Local(control.New(n, control.Options{}))
			defer c.Close()
			save := control.Save{Value: manyKeys(keys)}

			b.ReportAllocs()
			for b.Loop() {
				d := must.Get(c.CreatePrivateDoc(b.Context(), "", ""))
				if _, err := c.SaveDoc(b.Context(), control.DocPath{Doc: d.ID, Path: "/all"}, save); err != nil {
					b.Log(err)
				}
			}
		})
	}
}
