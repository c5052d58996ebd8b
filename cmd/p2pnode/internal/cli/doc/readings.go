package doc

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/gofrs/flock"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// readingsLockTimeout is how long a command waits for another to write its readings, and readingsLockPause how long between attempts.
	readingsLockTimeout = 10 * time.Second
	readingsLockPause   = 5 * time.Millisecond
)

// A readingsFile holds what the commands have last printed or saved of one document. It belongs to the commands, and
// not to the node: what another client of the daemon reads says nothing about the user's copy. The node only
// removes it, with the document. The zero value holds nothing.
type readingsFile struct {
	repo string
	doc  control.Doc // as it was when the command began
}

func (a *app) readingsOf(ctx context.Context, b *env.Backend, doc string) (readingsFile, error) {
	if replica.HoldsTicket(doc) || ticket.KindOf(doc) != ticket.None {
		return readingsFile{}, nil // OpenDoc would redeem it, whereas the command refuses it
	}
	repo, err := a.Repo()
	if err != nil {
		return readingsFile{}, err
	}
	d, err := b.OpenDoc(ctx, doc, "", 0)
	a.noteDeleted(d)
	return readingsFile{repo, d}, err
}

func (f readingsFile) path() string { return filepath.Join(f.repo, repodir.ReadingsPrefix+f.doc.ID) }

// load returns no readings if the file is missing or damaged. All texts then count as unread.
func (f readingsFile) load() (list control.Readings) {
	data, err := os.ReadFile(f.path())
	if err != nil || json.Unmarshal(data, &list) != nil {
		return nil
	}
	return list
}

func (f readingsFile) add(ctx context.Context, later ...control.Reading) error {
	if f.repo == "" || len(later) == 0 || node.IsBackup(f.repo) {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readingsLockTimeout)
	defer cancel()
	lock := flock.New(filepath.Join(f.repo, repodir.ReadingsLockName), flock.SetPermissions(0o644))
	if _, err := lock.TryLockContext(ctx, readingsLockPause); err != nil {
		return err
	}
	data, err := json.Marshal(f.load().With(later...))
	if err == nil {
		err = outfile.Write(f.path(), data, outfile.Options{Mode: 0o600, FolderOwner: true})
	}
	return errors.Join(err, lock.Close())
}

// remember adds readings. The command has done its work by then, so a failure only gets a note.
func (a *app) remember(ctx context.Context, f readingsFile, later ...control.Reading) {
	if err := f.add(ctx, later...); err != nil {
		a.Note("this version is not remembered, so pass --base when you next save a text: %v", err)
	}
}

// readingOf returns the reading of a value in the plain form.
func readingOf(at control.DocPath, heads []string, value json.RawMessage) control.Reading {
	r := control.NewReading(at.Path, heads)
	if text, ok := stringOf(value); ok {
		return r.OfText(text, text)
	}
	return r
}

func stringOf(value json.RawMessage) (string, bool) {
	var text *string
	if json.Unmarshal(value, &text) != nil || text == nil {
		return "", false
	}
	return *text, true
}
