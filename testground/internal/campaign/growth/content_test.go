//go:build campaign

package growth

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

// A filler adds content of each kind to a node.
type filler struct {
	node *node.Node
	dir  string // for files in place
}

func (f filler) add(ctx context.Context, kind string, count int) error {
	switch kind {
	case "files":
		_, err := f.folder(ctx, count, node.AddOptions{}, func(int) string { return rand.Text() })
		return err
	case "in-place":
		_, err := f.folder(ctx, count, node.AddOptions{InPlace: true}, func(int) string { return rand.Text() })
		return err
	}
	one := map[string]func(context.Context) error{
		"pins": f.pin, "shares": f.share, "members": f.member, "documents": f.document, "attachments": f.attachment,
		"versions": func(ctx context.Context) error { _, err := f.version(ctx); return err },
	}[kind]
	var g errgroup.Group
	g.SetLimit(16) // they share their syncs
	for range count {
		g.Go(func() error { return one(ctx) })
	}
	return g.Wait()
}

func (f filler) pin(ctx context.Context) error {
	_, err := f.node.Add(ctx, strings.NewReader(rand.Text()), node.AddOptions{})
	return err
}

func (f filler) share(ctx context.Context) error {
	_, err := f.node.Add(ctx, strings.NewReader(rand.Text()), node.AddOptions{Share: &node.ShareOptions{}})
	return err
}

// version pins a small site in which one file has changed.
func (f filler) version(ctx context.Context) (cid.Cid, error) {
	return f.folder(ctx, 8, node.AddOptions{}, func(i int) string {
		if i == 0 {
			return rand.Text()
		}
		return fmt.Sprint("page ", i)
	})
}

func (f filler) folder(ctx context.Context, files int, o node.AddOptions, text func(int) string) (cid.Cid, error) {
	a := f.node.NewAdd(o)
	defer a.Abort()
	dir := filepath.Join(f.dir, rand.Text())
	for i := range files {
		name := fmt.Sprintf("%d/%d", i/500, i)
		var err error
		if o.InPlace {
			err = addInPlace(ctx, a, dir, name, text(i))
		} else {
			_, err = a.File(ctx, name, strings.NewReader(text(i)), 0, time.Time{})
		}
		if err != nil {
			return cid.Undef, err
		}
	}
	root, err := a.Commit(ctx, nil)
	return root.Cid, err
}

func addInPlace(ctx context.Context, a *node.Adder, dir, name, text string) error {
	path := filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, []byte(text), 0o666)); err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = a.File(ctx, name, file, 0, time.Time{})
	return err
}

func (f filler) document(ctx context.Context) error {
	_, err := f.createDoc(ctx, "doc-"+rand.Text())
	return err
}

// attachment adds a file to the document "album".
func (f filler) attachment(ctx context.Context) error {
	album, err := f.openDoc(ctx, "album")
	if err != nil {
		return err
	}
	blob, err := f.node.Attach(ctx, strings.NewReader(rand.Text()), "photo")
	if err != nil {
		return err
	}
	_, err = album.Update(ctx, func(tx *crdt.Tx) error { tx.Set(rand.Text(), blob); return nil })
	return err
}

func (f filler) openDoc(ctx context.Context, name string) (*replica.Doc, error) {
	docs, err := f.node.Docs()
	if err != nil {
		return nil, err
	}
	return docs.Open(ctx, name)
}

func (f filler) createDoc(ctx context.Context, name string) (*replica.Doc, error) {
	docs, err := f.node.Docs()
	if err != nil {
		return nil, err
	}
	return docs.CreatePrivate(ctx, name, replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()})
}

// member adds a person to the document "team".
func (f filler) member(ctx context.Context) error {
	team, err := f.openDoc(ctx, "team")
	if err != nil {
		return err
	}
	_, err = team.InviteCard(ctx, replica.NewRecoveryKey().Card(), commit.Read)
	return err
}
