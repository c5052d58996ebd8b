package app_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func BenchmarkPaste(b *testing.B) {
	ctx, a, paste := patient(b), device(b, b.TempDir()), strings.Repeat("A line of a long text, pasted.\n\n", 1<<16)
	for b.Loop() {
		b.StopTimer()
		d := must(app.Create[Board](ctx, a, ""))
		b.StartTimer()
		update(ctx, d, func(v *Board) { check(v.Notes.Append(paste)) })
	}
}

func BenchmarkKeystroke(b *testing.B) {
	for _, cards := range []int{100, 10_000} {
		b.Run(fmt.Sprint(cards), func(b *testing.B) {
			ctx, ids := patient(b), []app.ID{}
			d := must(app.Create[Board](ctx, device(b, b.TempDir()), ""))
			update(ctx, d, func(v *Board) {
				for i := range cards {
					ids = append(ids, v.Cards.Append(Card{Title: fmt.Sprint(i)}))
				}
			})
			for i := 0; b.Loop(); i++ {
				update(ctx, d, func(v *Board) { check(v.Cards.Update(ids[i*37%cards], func(c *Card) { check(c.Notes.Append("x")) })) })
			}
		})
	}
}
