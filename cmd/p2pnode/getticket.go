package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/node"
)

// getTicket fetches what a ticket is for. It needs neither a daemon nor a repo.
func (a *app) getTicket(ctx context.Context, arg string, o getOptions) error {
	text, err := a.ticket(arg)
	if err != nil {
		return err
	}
	t, err := ticket.Parse(text)
	if err != nil {
		return err
	}
	b, drop, err := a.openFor(ctx, t)
	if err != nil {
		return err
	}
	empty := false
	err = b.use(func(b *backend) error {
		err := a.getOpened(ctx, b, t, text, o)
		if b.node != nil {
			st := b.node.Stats().Store
			empty = st != nil && st.Blocks == 0
		}
		return err
	})
	if err == nil {
		return drop()
	}
	if e := control.Explain(err); e.Code == control.CodeNotFound && errors.Is(err, block.ErrNotFound) && e.Retryable {
		later := "; try again when whoever shares it is there"
		if !empty {
			later = "; what has arrived is kept for 7 days, and the same command resumes when a peer has the rest"
		}
		again := *e
		again.Hint = strings.TrimPrefix(again.Hint+later, "; ")
		err = &again
	}
	if empty {
		err = errors.Join(err, drop())
	}
	return err
}

// checkGiven refuses a name that whoever made a ticket has chosen, and that would change what is here: a file or folder
// that is there, unless an interrupted get goes on in that folder, or one that programs read unasked.
func checkGiven(name string, goesOn bool) error {
	info, err := os.Lstat(name)
	what := ""
	switch {
	case strings.HasPrefix(name, "."):
		what = "is a hidden name"
	case err == nil && !(goesOn && info.IsDir()):
		what = "is there already"
	default:
		return nil
	}
	refused := usage("get %s: it %s", display(name), what)
	refused.Hint = "say where to write with -o; a folder is merged into one that is there, and a file replaces a file"
	return refused
}

// getOpened fetches what a ticket is for with a node that is in its network.
func (a *app) getOpened(ctx context.Context, b *backend, t ticket.Ticket, text string, o getOptions) error {
	s, err := b.OpenTicket(ctx, text)
	if err != nil {
		return err
	}
	name := s.Name
	if name == "" {
		name = s.Cid
	}
	o.foreign, o.repo = o.out == "", filepath.Join(cacheFolder(), folderOf(t))
	if node.CheckRepo(o.repo) != nil { // b is the user's own repo
		if o.repo, err = a.repo(); err != nil {
			return err
		}
	}
	if err := a.get(ctx, b, s.Cid, name, o); err != nil || b.node == nil {
		return err
	}
	root, err := cid.Decode(s.Cid)
	if err == nil {
		b.node.Part(ctx, root, func() { a.note("passing it on to others who fetch it, for a while; Ctrl-C ends that") })
	}
	return err
}
