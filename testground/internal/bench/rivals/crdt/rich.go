package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

// The text has richMarks phrases, the last two words of which are formatted. rich.mjs has the same.
const (
	richPhrase     = "Some plain and fancy"
	richPlain      = len("Some plain ")
	richMarks      = 5000
	richKeystrokes = 1000 // in one measurement
)

type richPage struct{ Body app.RichText }

// richTexts are the rows about 100,000 characters with 5,000 marks.
func (v *versus) richTexts() []*measure {
	const plain = "a plain Text"
	script := filepath.Join(filepath.Dir(v.script), "rich.mjs")
	ways := func(task string) []way {
		return []way{
			{ours, v.own("rich", task), milliseconds},
			{loro, []string{v.node, script, "loro", "rich", task, v.dir}, milliseconds},
			{yjs, []string{v.node, script, "yjs", "rich", task, v.dir}, milliseconds},
		}
	}
	rivals := []target{{"", ours, loro, score.AtMost(1).Times()}, {"", ours, yjs, score.AtMost(1).Times()}}
	return []*measure{{
		name:    "rich type",
		what:    "1,000 keystrokes in 100,000 characters with 5,000 marks",
		unit:    "ms",
		ways:    append(ways("type"), way{plain, v.own("rich", "type plain"), milliseconds}),
		targets: append([]target{{"", ours, plain, score.AtMost(2).Times()}}, rivals...),
	}, {
		name:    "rich open",
		what:    "load 100,000 characters with 5,000 marks, to a delta",
		unit:    "ms",
		ways:    ways("open"),
		targets: rivals,
	}}
}

func richTask(ctx context.Context, task, dir string) (r result, err error) {
	typing := typeRich
	switch task {
	case "open":
		return openRich(ctx, dir)
	case "type plain":
		typing = typePlain
	}
	err = withRepo(ctx, "", func(a *app.App) error {
		r, err = typing(ctx, a)
		return err
	})
	return r, err
}

func typeRich(ctx context.Context, a *app.App) (r result, err error) {
	d, err := newRichPage(ctx, a)
	if err != nil {
		return r, err
	}
	if r, err = typeInto(ctx, d, func(p *richPage, pos int) error { return p.Body.Insert(pos, "x") }); err != nil {
		return r, err
	}
	s, err := d.Read(ctx)
	return r, errors.Join(err, checkRich(s.Value.Body.Delta()))
}

// newRichPage sets each mark in an edit of its own.
func newRichPage(ctx context.Context, a *app.App) (*app.Doc[richPage], error) {
	d, err := app.Create[richPage](ctx, a, docName)
	if err != nil {
		return nil, err
	}
	_, err = d.Update(ctx, func(p *richPage) error { return p.Body.Append(strings.Repeat(richPhrase, richMarks)) })
	if err != nil {
		return nil, err
	}
	for i := range richMarks {
		name := []string{"bold", "italic", "link"}[i%3]
		_, err = d.Update(ctx, func(p *richPage) error {
			return p.Body.Format(app.Runes, i*len(richPhrase)+richPlain, len(richPhrase)-richPlain, name, true)
		})
		if err != nil {
			return nil, err
		}
	}
	return d, nil
}

func typePlain(ctx context.Context, a *app.App) (result, error) {
	type page struct{ Body app.Text }
	d, err := app.Create[page](ctx, a, "")
	if err != nil {
		return result{}, err
	}
	if _, err := d.Update(ctx, func(p *page) error { return p.Body.Append(strings.Repeat(richPhrase, richMarks)) }); err != nil {
		return result{}, err
	}
	return typeInto(ctx, d, func(p *page, pos int) error { return p.Body.Insert(pos, "x") })
}

func typeInto[T any](ctx context.Context, d *app.Doc[T], insert func(*T, int) error) (result, error) {
	pos := 0
	r, err := timed(func() (time.Duration, string, error) {
		start := time.Now()
		for range richKeystrokes {
			pos = (pos + 7919) % (richMarks * len(richPhrase)) // a prime, so that the edits spread
			if _, err := d.Update(ctx, func(v *T) error { return insert(v, pos) }); err != nil {
				return 0, "", err
			}
		}
		return time.Since(start), "", nil
	})
	r.Keys = richKeystrokes
	return r, err
}

// openRich reads the document from the database of a newly opened node.
func openRich(ctx context.Context, dir string) (result, error) {
	repo, err := os.MkdirTemp(dir, "rich")
	if err != nil {
		return result{}, err
	}
	defer os.RemoveAll(repo)
	err = withRepo(ctx, repo, func(a *app.App) error {
		_, err := newRichPage(ctx, a)
		return err
	})
	if err != nil {
		return result{}, err
	}
	r, err := timed(func() (took time.Duration, _ string, err error) {
		err = withRepo(ctx, repo, func(a *app.App) error {
			start := time.Now()
			d, err := app.Load[richPage](ctx, a, docName)
			if err != nil {
				return err
			}
			s, err := d.Read(ctx)
			content := s.Value.Body.Delta()
			took = time.Since(start)
			return errors.Join(err, checkRich(content))
		})
		return took, "", err
	})
	r.Keys = richMarks
	return r, err
}

func checkRich(content app.Delta) error {
	if len(content) != 2*richMarks {
		return errWrong
	}
	return nil
}
