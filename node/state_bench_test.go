package node_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/node"
)

// BenchmarkSyncedCommits edits documents of a node on disk, and each writer waits for its acknowledgement. It uses only
// the public API, so a copy of this file measures an earlier release.
func BenchmarkSyncedCommits(b *testing.B) {
	for _, c := range []struct{ writers, docs int }{{1, 1}, {64, 1}, {64, 64}} {
		b.Run(fmt.Sprintf("writers=%d/docs=%d", c.writers, c.docs), func(b *testing.B) {
			n, err := node.Open(b.Context(), node.Options{Repo: b.TempDir(), Offline: true})
			if err != nil {
				b.Fatal(err)
			}
			defer n.Close()
			docs, err := n.Docs()
			for i := 0; i < c.docs && err == nil; i++ {
				_, err = docs.CreatePublic(b.Context(), fmt.Sprint("doc", i))
			}
			if err != nil {
				b.Fatal(err)
			}
			var started atomic.Int64
			var writers sync.WaitGroup
			b.ResetTimer()
			for w := range c.writers {
				writers.Go(func() {
					d, err := docs.Open(b.Context(), fmt.Sprint("doc", w%c.docs))
					for i := started.Add(1); i <= int64(b.N) && err == nil; i = started.Add(1) {
						_, err = d.Update(b.Context(), func(tx *crdt.Tx) error {
							tx.Set(fmt.Sprint("key", i), fmt.Sprintf("%064d", i))
							return nil
						})
					}
					if err != nil {
						b.Error(err)
					}
				})
			}
			writers.Wait()
			b.StopTimer()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "commits/s")
		})
	}
}
