package app_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// snippet is the README's Go code, except that its node stays on loopback.
func snippet(ctx context.Context, dir string, send func(string), draw func(...any)) error {
	type Board struct {
		Cards app.List[string]
		Notes app.Text
	}
	a, err := app.Open(ctx, dir, app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true})
	if err != nil {
		return err
	}
	defer a.Close()
	board, err := app.Create[Board](ctx, a, "trip")
	if err != nil {
		return err
	}
	ticket, err := board.Invite(ctx, app.Write)
	if err != nil {
		return err
	}
	send(ticket) // the other device passes it to app.Join[Board]
	if _, err := board.Update(ctx, func(b *Board) error { b.Cards.Append("Pack"); return nil }); err != nil {
		return err
	}
	for s, err := range board.Watch(ctx) { // at once, and after every member's edits
		if err != nil {
			return err
		}
		draw(s.Value.Cards.Len(), s.Value.Notes)
	}
	return ctx.Err()
}

func TestReadmeSnippet(t *testing.T) {
	const loopback = `Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true`
	source := strings.NewReplacer("\n\t", "\n", loopback, "").Replace(string(must(os.ReadFile("readme_test.go"))))
	readme := string(must(os.ReadFile("../../README.md")))
	blocks := regexp.MustCompile("(?ms)^```go\n(.*?)^```").FindAllStringSubmatch(readme, -1)
	if len(blocks) != 1 || !strings.Contains(source, blocks[0][1]) {
		t.Errorf("the README's Go code is not an excerpt of snippet: %q", blocks)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var ticket, drawn string
	err := snippet(ctx, t.TempDir(), func(s string) { ticket = s }, func(v ...any) { drawn = fmt.Sprint(v[0]); cancel() })
	if !errors.Is(err, context.Canceled) || !strings.HasPrefix(ticket, "p2pdoc") || drawn != "1" {
		t.Errorf("drew %q: %v", drawn, err)
	}
}
