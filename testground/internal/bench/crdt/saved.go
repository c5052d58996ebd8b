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

	"github.com/ipfs/go-datastore/query"
	badgerds "github.com/ipfs/go-ds-badger4"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/crdt/wire"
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
		d, err := docs.Create(ctx, docName)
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
		r.Disk, err = sizeOnDisk(ctx, filepath.Join(w.file, "state"))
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

// sizeOnDisk is how many bytes of keys and values a database has about documents.
func sizeOnDisk(ctx context.Context, dir string) (size int64, err error) {
	db, err := badgerds.NewDatastore(dir, badgerOptions(true))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	list, err := db.Query(ctx, query.Query{Prefix: "/crdt"})
	if err != nil {
		return 0, err
	}
	for e := range list.Next() {
		if e.Error != nil {
			return 0, errors.Join(e.Error, list.Close())
		}
		size += int64(len(e.Key) + len(e.Value))
	}
	return size, list.Close()
}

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
