package sequence_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/traces"
)

// BenchmarkMerge is all of a history, without the text itself.
func BenchmarkMerge(b *testing.B) {
	for _, tr := range append(traces.Sequential(b), traces.Concurrent(b)...) {
		for how, every := range map[string]int{"OneByOne": 1, "AtOnce": len(tr.Txns)} {
			b.Run(tr.Name+"/"+how, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					replay(tr, every)
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(tr.Txns)), "ns/txn")
			})
		}
	}
}
