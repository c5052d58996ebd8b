package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// save writes the trace as a document of a node, of commits of commitEdits; and as a bundle.
func (w work) save(ctx context.Context) (result, error) {
	if w.tr.NumAgents > 0 {
		return w.saveConcurrent()
	}
	r, err := w.saveBundle(commitEdits, w.file+".bundle")
	if err != nil {
		return r, err
	}
	fine, err := w.saveBundle(1, w.file+".fine")
	if err != nil {
		return r, err
	}
	r.Fine = fine.Bytes
	err = withDocs(ctx, w.file, func(docs *replica.Replica) error {
		d, err := docs.CreatePublic(ctx, docName)
		if err != nil {
			return err
		}
		if err := typeCommits(ctx, d, w.tr, commitEdits); err != nil {
			return err
		}
		text, err := textIn(ctx, d)
		if err == nil && hashOf(text) != r.Text {
			err = fmt.Errorf("the node has another text: %w", errWrong)
		}
		return err
	})
	if err == nil {
		r.Disk, err = sizeOnDisk(filepath.Join(w.file, "state"))
	}
	return r, err
}

// saveBundle writes the trace as a bundle, which is what a peer sends, and reads it back.
func (w work) saveBundle(every int, file string) (r result, err error) {
	list, first, err := newWriters(1)
	if err == nil {
		err = list[0].typeIn(w.tr, every)
	}
	if err != nil {
		return r, err
	}
	heads, err := list[0].Heads()
	if err != nil {
		return r, err
	}
	return saveBlocks(file, append([]block.Block{first}, list[0].made...), heads)
}

func bundleOf(blocks []block.Block, heads []crdt.Head) ([]byte, error) {
	var buf bytes.Buffer
	bundle := wire.NewBundleWriter(&buf)
	err := bundle.Heads(heads)
	for _, b := range blocks {
		err = errors.Join(err, bundle.Block(b))
	}
	err = errors.Join(err, bundle.Close())
	return buf.Bytes(), err
}

func saveBlocks(file string, blocks []block.Block, heads []crdt.Head) (r result, err error) {
	data, err := bundleOf(blocks, heads)
	if err != nil {
		return r, err
	}
	d, err := unbundle(data)
	if err != nil {
		return r, err
	}
	text, err := d.text()
	if err != nil {
		return r, err
	}
	return result{Bytes: int64(len(data)), Text: hashOf(text)}, os.WriteFile(file, data, 0o644)
}

// unbundle applies a bundle to an empty document, all at once.
func unbundle(data []byte) (*writer, error) {
	r := wire.NewBundleReader(bytes.NewReader(data))
	defer r.Close()
	var d *writer
	for {
		section, err := r.Next()
		if errors.Is(err, io.EOF) && d != nil {
			return d, nil
		}
		if err != nil {
			return nil, err
		}
		if d == nil {
			id, _ := commit.IDOf(section.Blocks[0].Cid()) // the first one names the document
			d = &writer{Doc: crdt.New(id, commit.AuthorOf(keyOf(9)), nothing{}), key: keyOf(9)}
		}
		report, err := d.Apply(section.Blocks, section.Heads)
		if err == nil && len(report.Applied) != len(section.Blocks) {
			err = fmt.Errorf("%d of %d commits applied: %w", len(report.Applied), len(section.Blocks), errWrong)
		}
		if err != nil {
			return nil, err
		}
	}
}

// sizeOnDisk returns how many bytes of keys and values the documents take in a node's state.
func sizeOnDisk(dir string) (size int64, err error) {
	db, err := pebble.Open(dir, &pebble.Options{ReadOnly: true, Logger: quietPebble{pebble.DefaultLogger}})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: []byte("/crdt/"), UpperBound: []byte("/crdt0")})
	if err != nil {
		return 0, err
	}
	for it.First(); it.Valid(); it.Next() {
		size += int64(len(it.Key()) + len(it.Value()))
	}
	return size, it.Close()
}

// quietPebble keeps Pebble's notes out of the results.
type quietPebble struct{ pebble.Logger }

func (quietPebble) Infof(string, ...any) {}

// load opens the document of a node that has just been opened.
func (w work) load(ctx context.Context) (result, error) {
	return timed(func() (took time.Duration, text string, err error) {
		err = withDocs(ctx, w.file, func(docs *replica.Replica) error {
			start := time.Now()
			d, err := docs.Open(ctx, docName)
			if err == nil {
				text, err = textIn(ctx, d)
			}
			took = time.Since(start)
			return err
		})
		return took, text, err
	})
}

// history applies all of it to an empty document.
func (w work) history(context.Context) (result, error) {
	data, err := os.ReadFile(w.file + ".bundle")
	if err != nil {
		return result{}, err
	}
	return timed(func() (time.Duration, string, error) {
		start := time.Now()
		d, err := unbundle(data)
		if err != nil {
			return 0, "", err
		}
		text, err := d.text()
		return time.Since(start), text, err
	})
}
