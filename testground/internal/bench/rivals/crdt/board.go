package main

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/node"
)

// pasteSize is the size of the pasted text in bytes.
const pasteSize = 2 << 20

type board struct {
	Notes app.Text
	Cards app.List[card]
}

type card struct {
	Title string
	Done  bool
	Notes app.Text
}

// withApp calls f with an app on an offline node, which has its default settings and a new repo on disk.
func withApp(ctx context.Context, parent string, f func(*app.App) error) error {
	repo, err := os.MkdirTemp(parent, "app")
	if err != nil {
		return err
	}
	defer os.RemoveAll(repo)
	n, err := node.Open(ctx, node.Options{Repo: repo, Offline: true})
	if err != nil {
		return err
	}
	a, err := app.On(n)
	if err == nil {
		err = f(a)
	}
	return errors.Join(err, n.Close())
}

// paste inserts a long text into the middle of a short one. The clock stops when the edit is on disk.
func (w work) paste(ctx context.Context) (r result, err error) {
	pasted := strings.ToValidUTF8(strings.Repeat(w.tr.EndContent, pasteSize/len(w.tr.EndContent)+1)[:pasteSize], "")
	err = withApp(ctx, w.dir, func(a *app.App) (err error) {
		r, err = timed(func() (time.Duration, string, error) {
			d, err := app.Create[board](ctx, a, "")
			if err != nil {
				return 0, "", err
			}
			defer d.Close()
			base, err := d.Update(ctx, func(b *board) error { return b.Notes.Append("<>") })
			if err != nil {
				return 0, "", err
			}
			start := time.Now()
			if _, err := d.Edit(ctx, base, func(b *board) error { return b.Notes.Insert(1, pasted) }); err != nil {
				return 0, "", err
			}
			took := time.Since(start)
			if stored, _, err := d.Replica().Get(ctx, "Notes"); err != nil || stored != "<"+pasted+">" {
				return 0, "", errors.Join(err, errWrong)
			}
			return took, w.tr.EndContent, nil
		})
		return err
	})
	return r, err
}

// editBoard types one character into one card of a board. The clock stops when the edit is on disk.
func editBoard(ctx context.Context, cards, parent string) (r result, err error) {
	count, err := strconv.Atoi(cards)
	if err != nil {
		return r, err
	}
	err = withApp(ctx, parent, func(a *app.App) error {
		d, err := app.Create[board](ctx, a, "")
		if err != nil {
			return err
		}
		ids := make([]app.ID, count)
		version, err := d.Update(ctx, func(b *board) error {
			for i := range ids {
				ids[i] = b.Cards.Append(card{Title: "Card " + strconv.Itoa(i), Notes: app.NewText("notes")})
			}
			return nil
		})
		if err != nil {
			return err
		}
		edits := 0
		r, err = timed(func() (took time.Duration, _ string, err error) {
			id, start := ids[edits*7919%count], time.Now() // a prime, so that the edits spread
			edits++
			version, err = d.Edit(ctx, version, func(b *board) (err error) {
				return errors.Join(b.Cards.Update(id, func(c *card) { err = c.Notes.Append("x") }), err)
			})
			return time.Since(start), "", err
		})
		if err == nil {
			r.Keys, err = checkBoard(ctx, d, edits)
		}
		return err
	})
	return r, err
}

// checkBoard returns the number of cards, if they hold all edits.
func checkBoard(ctx context.Context, d *app.Doc[board], edits int) (int, error) {
	s, err := d.Read(ctx)
	if err != nil {
		return 0, err
	}
	for _, c := range s.Value.Cards.All() {
		edits -= strings.Count(c.Notes.String(), "x")
	}
	if edits != 0 {
		return 0, errWrong
	}
	return s.Value.Cards.Len(), nil
}
