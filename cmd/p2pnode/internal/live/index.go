package live

import (
	"bytes"
	"context"
	"encoding/gob"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

// indexPrefix begins the name of a publisher's index in the repo, which no version includes.
const indexPrefix = "live-index-"

// index is the last version with the stamps of its files. It is a cache: without it, every file is hashed.
type index struct {
	Basis string // the options that affect how a file is added
	Tree  *scan.Node
}

// stampRule rises when the stamps of earlier releases can no longer be trusted. Those before 2 may hide a write through mmap,
// and those before 3 a key or a needed mode.
const stampRule = 3

func (p *Publisher) basis() string {
	return fmt.Sprint(stampRule, p.o.Watch.Mode, p.o.Watch.Mtime, p.o.Add.InPlace, p.o.Watch.Path)
}

func (p *Publisher) save() {
	var text bytes.Buffer
	err := gob.NewEncoder(&text).Encode(index{p.basis(), p.last})
	if err == nil {
		err = outfile.Write(p.indexFile, text.Bytes(), outfile.Options{Mode: 0o600, FolderOwner: true})
	}
	if err != nil {
		p.warn("cannot save the index in %s, so the next start hashes every file", p.o.Repo)
	}
}

// load returns the tree of a version. Without an index it lists the version, since the guards need its names.
func (p *Publisher) load(ctx context.Context, version string) (*scan.Node, error) {
	var x index
	text, _ := os.ReadFile(p.indexFile)
	if gob.NewDecoder(bytes.NewReader(text)).Decode(&x) != nil || x.Tree == nil || x.Tree.Cid != version {
		return p.list(ctx, control.Item{Cid: version, Type: unixfs.TypeDir.String()})
	}
	doubt(x.Tree, x.Basis != p.basis()) // the exclusions may have changed too
	return x.Tree, nil
}

// doubt clears stamps so that the next scan lists every folder of a tree, which may be nil. With rehash, every file is
// read again too.
func doubt(tree *scan.Node, rehash bool) {
	for n := range tree.Beyond(nil) {
		if n.IsDir || rehash {
			n.Stamp = scan.Stamp{}
		}
	}
}

// list builds the tree below an item from the node's blocks, without stamps. With AllowDeletes, a folder whose blocks
// cannot be read stays incomplete instead of failing.
func (p *Publisher) list(ctx context.Context, it control.Item) (*scan.Node, error) {
	n := &scan.Node{Name: it.Name, IsDir: it.Type == unixfs.TypeDir.String(), Cid: it.Cid, Tsize: it.Tsize}
	if !n.IsDir {
		return n, nil
	}
	for below, err := range p.o.Client.List(ctx, control.Ref{Ref: it.Cid}) {
		var e *scan.Node
		if err == nil {
			e, err = p.list(ctx, below)
		} else if p.o.Watch.AllowDeletes {
			break
		} else {
			err = fmt.Errorf("compare with the last version (--allow-deletes does without it): %w", err)
		}
		if err != nil {
			return nil, err
		}
		n.Entries = append(n.Entries, e)
	}
	slices.SortFunc(n.Entries, func(a, b *scan.Node) int { return strings.Compare(a.Name, b.Name) })
	return n, nil
}

// doubtUnserved makes the next version hash the in-place files that the node has failed to read, even if their times
// are unchanged.
func (p *Publisher) doubtUnserved(ctx context.Context) {
	files, _ := p.o.Client.InPlace(ctx, p.last.Cid) // the next check tries again
	for _, problem := range files.Problems {
		if n := p.last.At(p.treePath(problem.Path)); n != nil {
			n.Stamp.Changed = 0
			p.o.Watch.Events.Forget()
		}
	}
}
