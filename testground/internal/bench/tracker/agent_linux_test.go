//go:build campaign

package tracker

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"os"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/sysinfo"
)

// agentVariable names a repo, and makes this program a device.
const agentVariable = "P2PNODE_TRACKER_REPO"

const (
	textSize        = 2000 // bytes of a page's text
	attachmentSize  = 50_000
	attachmentEvery = 20 // pages
	keystrokePause  = 200 * time.Millisecond
)

type page struct {
	Title, Status, Assignee string
	Priority                int
	Body                    app.RichText
	Comments                app.List[comment]
	File                    app.Blob
}

type comment struct{ Author, Text string }

type request struct {
	Name string
	Args []string
}

type response struct{ Result, Err string }

func TestMain(m *testing.M) {
	if repo := os.Getenv(agentVariable); repo != "" {
		must.Do((&agent{repo: repo}).serve(context.Background()))
		return
	}
	m.Run()
}

// An agent is the app on one device.
type agent struct {
	repo    string
	app     *app.App
	keeper  *node.Node // in place of the app
	space   *app.Workspace
	view    *app.View[string]
	feed    string // the checkpoint of the last Changes
	profile *os.File
}

// serve answers requests until its input ends.
func (a *agent) serve(ctx context.Context) error {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var r request
		if err := in.Decode(&r); err == io.EOF {
			return a.close()
		} else if err != nil {
			return err
		}

		result, err := a.call(ctx, r.Name, r.Args)
		answer := response{Result: fmt.Sprint(result)}
		if err != nil {
			answer.Err = err.Error()
		}
		if err := out.Encode(answer); err != nil {
			return err
		}
	}
}

func (a *agent) close() error {
	switch {
	case a.keeper != nil:
		return a.keeper.Close()
	case a.app != nil:
		return a.app.Close()
	}
	return nil
}

// call does the tracker's own work, which has names in lower case, or calls a method of the workspace.
func (a *agent) call(ctx context.Context, name string, args []string) (_ any, err error) {
	switch name {
	case "open":
		a.app, err = app.Open(ctx, a.repo, app.Options{})
		if err != nil {
			return nil, err
		}
		return a.app.Node().ID(), nil
	case "keep":
		return a.keep(ctx, args[0])
	case "kept":
		return a.kept(ctx)
	case "restart":
		return nil, a.restart(ctx)
	case "create":
		a.space, err = a.app.CreateWorkspace(ctx, "tracker")
		if err != nil {
			return nil, err
		}
		return a.space.RecoveryKey(), nil
	case "join":
		return nil, a.join(ctx, args[0])
	case "fill":
		return nil, a.fill(ctx, must.Get(strconv.Atoi(args[0])))
	case "type":
		return nil, a.typeInto(ctx, args[0], must.Get(strconv.Atoi(args[1])))
	case "length":
		p, err := a.read(ctx, args[0])
		return p.Body.Len(), err
	case "list":
		return a.list(ctx)
	case "history":
		return a.historySize(ctx)
	case "device":
		return a.app.Device(), nil
	case "online":
		a.app.SetOnline(args[0] == "true")
		return nil, nil
	case "lose":
		return nil, a.lose(ctx, args[0])
	case "rows":
		result, err := a.view.Read(ctx, firstScreen())
		return result.Total, err
	case "watch rows":
		return nil, watchEdit(ctx, a.space, a.view.Watch(ctx, firstScreen()))
	case "heap":
		return sysinfo.Heap(2), nil
	case "profile":
		return nil, a.profileTo(args[0])
	}
	return a.callWorkspace(ctx, name, args)
}

func (a *agent) callWorkspace(ctx context.Context, name string, args []string) (any, error) {
	switch w := a.space; name {
	case "AddDevice":
		return w.AddDevice(ctx, newCard(commit.Person(must.Get(a.app.Node().Docs()).Author())))
	case "AddKeeper":
		return nil, w.AddKeeper(ctx, args[0])
	case "CatchUp":
		return nil, w.CatchUp(ctx)
	case "Changes":
		return a.changes(ctx)
	case "Confirm":
		return nil, w.Confirm(ctx)
	case "CopyIn":
		return nil, a.copyPage(ctx, args[0])
	case "CreateIn":
		return nil, closed(app.CreateIn[page](ctx, w, args[0]))
	case "Creator":
		return w.Creator(ctx, args[0])
	case "Delete":
		return nil, w.Delete(ctx, args[0])
	case "DeleteView":
		a.view.Close()
		return nil, w.DeleteView(ctx, "issues")
	case "Docs":
		return count(w.Docs(ctx))
	case "Export":
		return count(w.Export(ctx, args[0], app.ExportOptions{}))
	case "Forget":
		return nil, w.Forget(ctx)
	case "FormerMembers":
		return count(w.FormerMembers(ctx))
	case "Import":
		return count(w.Import(ctx, args[0]))
	case "Invite":
		return w.Invite(ctx, app.Write)
	case "InviteCard":
		return w.InviteCard(ctx, newCard(commit.Person{}), app.Write)
	case "LateWork":
		return count(w.LateWork(ctx))
	case "Leave":
		return w.Leave(ctx, app.LeaveOptions{})
	case "LoadIn":
		return nil, closed(app.LoadIn[page](ctx, w, args[0]))
	case "LostWork":
		return w.LostWork(ctx)
	case "Members":
		return count(w.Members(ctx))
	case "Merge":
		return w.Merge(ctx, args[0])
	case "OpenView":
		return a.openView(ctx)
	case "OwnNewDocs":
		return nil, w.OwnNewDocs(ctx)
	case "Ownership":
		return w.Ownership(ctx)
	case "Peers":
		return count(w.Peers(ctx))
	case "Pending":
		return count(w.Pending(ctx))
	case "Purge":
		return nil, w.Purge(ctx, args[0])
	case "Reapply":
		return w.Reapply(ctx, args[0])
	case "Remove":
		return a.dismiss(ctx)
	case "Rename":
		return nil, w.Rename(ctx, args[0], args[1])
	case "Restore":
		return nil, w.Restore(ctx, args[0])
	case "SetName":
		return nil, w.SetName(ctx, a.app.Device(), args[0])
	case "SetRole":
		return nil, w.SetRole(ctx, args[0], app.Manage)
	case "SetTitle":
		return nil, w.SetTitle(ctx, args[0])
	case "Settle":
		return count(w.Settle(ctx, app.SettleOptions{}))
	case "Status":
		return w.Status(ctx)
	case "TakeOver":
		return w.TakeOver(ctx, args[0], args[1])
	case "Title":
		return w.Title(ctx)
	case "Trash":
		return count(w.Trash(ctx))
	case "Twins":
		return count(w.Twins(ctx))
	case "Unconfirmed":
		return w.Unconfirmed(ctx)
	case "Unlist":
		return nil, w.Unlist(ctx, args[0])
	case "VoidRemovals":
		return count(w.VoidRemovals(ctx))
	case "WaitDelivered":
		return nil, w.WaitDelivered(ctx)
	case "WaitKept":
		return nil, w.WaitKept(ctx)
	case "Watch":
		return nil, watchEdit(ctx, w, w.Watch(ctx))
	case "WatchMembers":
		for m, err := range w.WatchMembers(ctx) {
			return len(m.Members), err
		}
	}
	return nil, errors.New("no such call")
}

func count[T any](list []T, err error) (int, error) { return len(list), err }

func closed(d *app.Doc[page], err error) error {
	if err == nil {
		d.Close()
	}
	return err
}

// newCard returns the card of a device that never appears.
func newCard(of commit.Person) string {
	_, key, err := ed25519.GenerateKey(nil)
	must.Do(err)
	return commit.NewCard(key, of).String()
}

func (a *agent) copyPage(ctx context.Context, name string) error {
	d, err := app.LoadIn[page](ctx, a.space, name)
	if err != nil {
		return err
	}
	defer d.Close()
	return closed(app.CopyIn(ctx, a.space, d, "copy of "+name))
}

// lose leaves an entry without its page. The device must be offline.
func (a *agent) lose(ctx context.Context, name string) error {
	d, err := app.CreateIn[page](ctx, a.space, name)
	if err != nil {
		return err
	}
	d.Close()
	return a.app.Forget(ctx, d.ID())
}

// changes counts the pages that the feed yields since the last call.
func (a *agent) changes(ctx context.Context) (pages int, _ error) {
	for batch, err := range a.space.Changes(ctx, a.feed) {
		pages, a.feed = pages+len(batch.Pages), batch.Checkpoint
		if err != nil || !batch.More {
			return pages, err
		}
	}
	return pages, ctx.Err()
}

func firstScreen() app.Range { return app.Range{Prefix: app.Key{"open"}, Limit: 50} }

// openView waits until the view is current, and counts the open pages.
func (a *agent) openView(ctx context.Context) (_ int, err error) {
	a.view, err = app.OpenView(a.space, "issues", func(p app.Page[page], add func(string, ...any)) {
		add(p.Value.Title, p.Value.Status, app.Desc(p.Edited.Time))
	}, app.ViewOptions{Version: "1"})
	if err != nil {
		return 0, err
	}
	result, err := a.view.Read(ctx, firstScreen())
	return result.Total, err
}

// watchEdit takes a watch's first result, reopens a page under a new title, and waits for the next result.
func watchEdit[T any](ctx context.Context, w *app.Workspace, watch iter.Seq2[T, error]) error {
	d, err := app.LoadIn[page](ctx, w, "page3")
	if err != nil {
		return err
	}
	defer d.Close()
	next, stop := iter.Pull2(watch)
	defer stop()
	if _, err, _ := next(); err != nil {
		return err
	}
	if _, err := d.Update(ctx, func(p *page) error { p.Title, p.Status = p.Title+"!", "open"; return nil }); err != nil {
		return err
	}
	_, err, _ = next()
	return err
}

// keep starts a keeper for an owner, and returns its address.
func (a *agent) keep(ctx context.Context, owner string) (addr string, err error) {
	a.keeper, err = node.Open(ctx, node.Options{Repo: a.repo, KeepFor: []peer.ID{must.Get(peer.Decode(owner))}})
	if err != nil {
		return "", err
	}
	addrs := a.keeper.Addrs()
	return addrs[slices.IndexFunc(addrs, func(addr string) bool { return strings.HasPrefix(addr, "/ip4/192.") })], nil
}

func (a *agent) kept(ctx context.Context) (int, error) {
	docs, err := a.keeper.Docs()
	if err != nil {
		return 0, err
	}
	return count(docs.Kept(ctx))
}

// dismiss removes the keeper.
func (a *agent) dismiss(ctx context.Context) (app.Removal, error) {
	devices, err := a.space.Replica().Index().Devices(ctx)
	for _, d := range devices {
		if d.Keeper {
			return a.space.Remove(ctx, d.Card.Device.String(), app.RemoveOptions{Device: true})
		}
	}
	return app.Removal{}, errors.Join(err, app.ErrNoKeeper)
}

func (a *agent) restart(ctx context.Context) (err error) {
	if err := a.app.Close(); err != nil {
		return err
	}
	if a.app, err = app.Open(ctx, a.repo, app.Options{}); err != nil {
		return err
	}
	a.space, err = a.app.Workspace(ctx, "tracker")
	return err
}

// join returns when all pages are here.
func (a *agent) join(ctx context.Context, ticket string) (err error) {
	if a.space, err = a.app.JoinWorkspace(ctx, ticket, "tracker"); err != nil {
		return err
	}
	for {
		if pending, err := a.space.Pending(ctx); err != nil || len(pending) == 0 {
			return err
		}
		time.Sleep(time.Second)
	}
}

// fill creates pages.
func (a *agent) fill(ctx context.Context, pages int) error {
	random := rand.NewChaCha8([32]byte{})
	rng := rand.New(random)
	for i := range pages {
		d, err := app.CreateIn[page](ctx, a.space, fmt.Sprint("page", i))
		if err != nil {
			return err
		}

		var file app.Blob
		if i%attachmentEvery == 0 {
			data := make([]byte, attachmentSize)
			must.Get(random.Read(data))
			if file, err = d.Attach(ctx, bytes.NewReader(data), "log.bin"); err != nil {
				return err
			}
		}

		_, err = d.Update(ctx, func(p *page) error {
			p.Title, p.Assignee, p.Priority, p.File = words(rng, 40), words(rng, 8), rng.IntN(5), file
			p.Status = []string{"open", "started", "done"}[rng.IntN(3)]
			p.Comments.Append(comment{"ann", words(rng, 100)})
			return errors.Join(p.Body.Append(words(rng, textSize)), p.Body.Format(app.Runes, 10, 20, "bold", true))
		})
		d.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

func words(rng *rand.Rand, size int) string {
	const letters = "abcdefghijklmnopqrstuvwxyz     "
	text := make([]byte, size)
	for i := range text {
		text[i] = letters[rng.IntN(len(letters))]
	}
	return string(text)
}

func (a *agent) typeInto(ctx context.Context, name string, keystrokes int) error {
	d, err := app.LoadIn[page](ctx, a.space, name)
	if err != nil {
		return err
	}
	defer d.Close()
	for range keystrokes {
		if _, err := d.Update(ctx, func(p *page) error { return p.Body.Append("x") }); err != nil {
			return err
		}
		time.Sleep(keystrokePause)
	}
	return nil
}

func (a *agent) read(ctx context.Context, nameOrID string) (page, error) {
	d, err := app.LoadIn[page](ctx, a.space, nameOrID)
	if err != nil {
		return page{}, err
	}
	defer d.Close()
	s, err := d.Read(ctx)
	return s.Value, err
}

// list loads every page, and counts the open ones.
func (a *agent) list(ctx context.Context) (open int, _ error) {
	docs, err := a.space.Docs(ctx)
	for _, d := range docs {
		p, err := a.read(ctx, d.ID)
		if err != nil {
			return 0, err
		}
		if p.Status == "open" {
			open++
		}
	}
	return open, err
}

// historySize returns the bytes of all commits on the device.
func (a *agent) historySize(ctx context.Context) (size int, _ error) {
	docs, err := a.app.Node().Docs()
	if err != nil {
		return 0, err
	}
	for _, d := range docs.Docs() {
		for c, err := range d.Log(ctx) {
			if err != nil {
				return 0, err
			}
			size += must.Get(c.Encode()).Size()
		}
	}
	return size, nil
}

// profileTo ends the current profile of the CPU, and begins one in a file unless that is "".
func (a *agent) profileTo(path string) (err error) {
	if a.profile != nil {
		pprof.StopCPUProfile()
		err, a.profile = a.profile.Close(), nil
	}
	if err != nil || path == "" {
		return err
	}
	if a.profile, err = os.Create(path); err != nil {
		return err
	}
	return pprof.StartCPUProfile(a.profile)
}
