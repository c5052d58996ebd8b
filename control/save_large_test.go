package control_test

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// manyKeys returns an object of n small numbers.
func manyKeys(n int) json.RawMessage {
	data := []byte("{")
	for i := range n {
		data = fmt.Appendf(data, `"k%x":%d,`, i, i%10)
	}
	data[len(data)-1] = '}'
	return data
}

func TestSaveOfTooManyKeysIsRefusedUnparsed(t *testing.T) {
	ann := &saver{device: newDevice(t, nil, app.Write)}
	save := control.Save{Value: manyKeys(750_000)}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := ann.try("/all", save)
	runtime.ReadMemStats(&after)

	if err == nil || !strings.Contains(err.Error(), "exceed the limit") {
		t.Errorf("the error is %v", err)
	}
	if times := (after.TotalAlloc - before.TotalAlloc) / uint64(len(save.Value)); times > 30 {
		t.Errorf("the refusal has allocated %d times the value", times)
	}
}

// An edit holds a little more than 700,000 keys.
func BenchmarkSaveManyKeys(b *testing.B) {
	for _, keys := range []int{70_000, 700_000, 1_000_000} {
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
