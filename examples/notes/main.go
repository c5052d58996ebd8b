// Command notes shows two people who edit one text offline, reconnect and converge.
//
// Each person runs a node with its own folder. There is no lock and no server: replicas with the same
// edits have the same text, and concurrent runs of typing are not interleaved.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// Note is the shared document.
type Note struct{ Text app.Text }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	dir, err := os.MkdirTemp("", "p2pnode-notes-")
	if err != nil {
		log.Fatal(err)
	}
	_, err = run(ctx, dir, os.Stdout)
	if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
		log.Fatal(err)
	}
}

// run plays the scenario with folders in dir, and returns Ann's and Bob's final texts.
func run(ctx context.Context, dir string, out io.Writer) (seen []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	o := app.Options{Network: "notes", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true}
	ann, err := app.Open(ctx, filepath.Join(dir, "ann"), o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, ann.Close()) }()
	bob, err := app.Open(ctx, filepath.Join(dir, "bob"), o)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, bob.Close()) }()

	hers, his, err := begin(ctx, ann, bob)
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(out, "Ann has started a note, and Bob has a copy. Both go offline.")
	ann.SetOnline(false)
	bob.SetOnline(false)
	err = errors.Join(
		edit(ctx, hers, func(n *Note) error { return n.Text.Append("- apples\n- a blanket\n") }),
		edit(ctx, his, func(n *Note) error { return n.Text.Append("- bread\n- cheese\n") }),
		edit(ctx, his, func(n *Note) error { return n.Text.Insert(len("Picnic"), " on Sunday") }),
	)
	if err != nil {
		return nil, err
	}
	alone, err := hers.Read(ctx)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "\nAnn, offline, sees:\n%s\nThey reconnect.\n", alone.Value.Text)

	ann.SetOnline(true)
	bob.SetOnline(true)
	// Edits arrive in causal order, so waiting for a word of the last one is enough.
	byAnn, err := waitFor(ctx, hers, "Sunday")
	if err != nil {
		return nil, err
	}
	byBob, err := waitFor(ctx, his, "apples")
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "\nAnn sees:\n%s\nBob sees:\n%s", byAnn, byBob)
	return []string{byAnn, byBob}, nil
}

// begin has Ann write the first line, and Bob join with a ticket, which people would send by mail.
func begin(ctx context.Context, ann, bob *app.App) (hers, his *app.Doc[Note], err error) {
	// A real program has the user store hers.RecoveryKey() offline.
	if hers, err = app.Create[Note](ctx, ann, "picnic"); err != nil {
		return nil, nil, err
	}
	if err := edit(ctx, hers, func(n *Note) error { return n.Text.Append("Picnic\n") }); err != nil {
		return nil, nil, err
	}
	ticket, err := hers.Invite(ctx, app.Write)
	if err != nil {
		return nil, nil, err
	}
	his, err = app.Join[Note](ctx, bob, ticket, "picnic")
	return hers, his, err
}

// edit changes the latest version. An editor calls Doc.Edit with the version on its screen instead.
func edit(ctx context.Context, note *app.Doc[Note], f func(*Note) error) error {
	_, err := note.Update(ctx, f)
	return err
}

// waitFor waits until a word is in the text, and returns the text.
func waitFor(ctx context.Context, note *app.Doc[Note], word string) (string, error) {
	for s, err := range note.Watch(ctx) {
		if text := s.Value.Text.String(); err != nil || strings.Contains(text, word) {
			return text, err
		}
	}
	return "", ctx.Err()
}
