package app_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/node"
)

// warnings gets the lines of a log.
type warnings chan string

func (w warnings) Write(line []byte) (int, error) {
	select {
	case w <- string(line):
	default:
	}
	return len(line), nil
}

func (w warnings) await(t *testing.T, part string) {
	t.Helper()
	for ctx := patient(t); ; {
		select {
		case line := <-w:
			if strings.Contains(line, part) {
				return
			}
		case <-ctx.Done():
			t.Fatalf("the log lacks %q", part)
		}
	}
}

// A kept workspace is Ann's, whose keeper has a quota of 100 kB.
type kept struct {
	ctx    context.Context
	log    warnings
	ann    *app.App
	team   *app.Workspace
	plan   *app.Doc[Card]
	keeper *node.Node
	o      node.Options // of the keeper
}

func newKept(t *testing.T) *kept {
	x, o := &kept{ctx: patient(t), log: make(warnings, 100)}, local()
	o.Logger = slog.New(slog.NewTextHandler(x.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	x.ann = must(app.Open(x.ctx, "", o))
	x.o = node.Options{Repo: t.TempDir(), Listen: o.Listen, NoMDNS: true, KeepFor: []peer.ID{x.ann.Node().ID()}, KeepQuota: 100_000}
	x.keeper = must(node.Open(x.ctx, x.o))
	t.Cleanup(func() { check(errors.Join(x.ann.Close(), x.keeper.Close())) })

	x.team = must(x.ann.CreateWorkspace(x.ctx, "team"))
	check(x.team.AddKeeper(x.ctx, x.keeper.Addrs()[0]))
	x.plan = must(app.CreateIn[Card](x.ctx, x.team, "plan"))
	check(x.team.WaitKept(x.ctx))
	return x
}

func (x *kept) syncFinding() node.Finding {
	for f := range x.ann.Node().Doctor(x.ctx) {
		if f.Name == "sync" {
			return f
		}
	}
	return node.Finding{}
}

func isFull(peers []app.Peer) bool {
	return len(peers) == 1 && peers[0].Keeper && peers[0].Problem != nil && peers[0].Problem.Cause == app.CauseFull &&
		strings.Contains(peers[0].Problem.Remedy, "keep_quota")
}

func TestAFullKeeperIsNamedEverywhere(t *testing.T) {
	x := newKept(t)
	var text strings.Builder
	for text.Len() < 150_000 {
		text.WriteString(rand.Text())
	}
	must(x.plan.Update(x.ctx, func(c *Card) error { return c.Notes.Append(text.String()) }))

	waiting, giveUp := context.WithCancel(x.ctx)
	failure := make(chan error)
	go func() { failure <- x.plan.WaitDelivered(waiting, "") }()
	x.log.await(t, "keep_quota")
	giveUp()
	if err := <-failure; !errors.Is(err, app.ErrQuota) || !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), x.keeper.ID().String()) {
		t.Errorf("wait for the delivery: %v", err)
	}

	brief, cancel := context.WithTimeout(x.ctx, time.Second)
	defer cancel()
	if err := x.team.WaitDelivered(brief); !errors.Is(err, app.ErrQuota) {
		t.Errorf("wait for the workspace's delivery: %v", err)
	}
	if s := must(x.team.Status(x.ctx)); s.Delivered || !isFull(s.Peers) || s.Peers[0].Behind != 1 || !s.Peers[0].Online {
		t.Errorf("the status is %+v", s)
	}
	if f := x.syncFinding(); f.State != node.FindingProblem || f.Peer != x.keeper.ID().String() || !strings.Contains(f.Do, "keep_quota") {
		t.Errorf("the doctor finds %+v", f)
	}
	if len(x.log) > 0 {
		t.Errorf("the log repeats itself: %s", <-x.log)
	}

	// The operator raises the quota.
	check(x.keeper.Close())
	x.o.KeepQuota = 0
	x.keeper = must(node.Open(x.ctx, x.o))
	check(x.team.AddKeeper(x.ctx, x.keeper.Addrs()[0]))
	check(x.team.WaitKept(x.ctx))
	if peers := must(x.team.Peers(x.ctx)); peers[0].Problem != nil || peers[0].Behind > 0 {
		t.Errorf("with room, the keeper is %+v", peers[0])
	}
	if f := x.syncFinding(); f.State != node.FindingOK {
		t.Errorf("with room, the doctor finds %+v", f)
	}
}

func TestAKeeperWithoutRoomForAnAttachmentIsNamedUnasked(t *testing.T) {
	x := newKept(t)
	blob := must(x.plan.Attach(x.ctx, io.LimitReader(rand.Reader, 200_000), "film"))
	update(x.ctx, x.plan, func(c *Card) { c.File = blob })

	x.log.await(t, "keep_quota")
	if s := must(x.plan.Status(x.ctx)); !s.Delivered || !isFull(s.Peers) || s.Peers[0].Behind > 0 {
		t.Errorf("the status is %+v", s)
	}

	check(x.team.Delete(x.ctx, "plan"))
	if peers := must(x.team.Peers(x.ctx)); peers[0].Problem != nil {
		t.Errorf("with the page in the trash, the keeper has the problem %+v", peers[0].Problem)
	}
}

func TestAnAbsentMemberIsDescribedAfterARestart(t *testing.T) {
	ctx, dir := patient(t), t.TempDir()
	ann, bob := device(t, dir), device(t, "")
	hers := must(ann.CreateWorkspace(ctx, "team"))
	his := must(bob.JoinWorkspace(ctx, must(hers.Invite(ctx, app.Write)), "team"))
	check(hers.SetName(ctx, bob.Device(), "Bob"))
	var pages []*app.Doc[Card]
	for i := range 4 {
		pages = append(pages, must(app.CreateIn[Card](ctx, hers, fmt.Sprint(i))))
	}
	check(his.CatchUp(ctx))
	met := must(hers.Peers(ctx))[0]
	if !met.Online || met.Behind > 0 || met.Name != "Bob" || met.Problem != nil {
		t.Fatalf("Bob is %+v", met)
	}

	// He has his own last edit, and lacks her two.
	check(pages[0].Wait(ctx, update(ctx, must(app.LoadIn[Card](ctx, his, "0")), func(c *Card) { c.Done = true })))
	check(bob.Close())
	update(ctx, pages[1], func(c *Card) { c.Done = true })
	update(ctx, pages[2], func(c *Card) { c.Done = true })
	check(ann.Close())
	closed := time.Now()

	hers = must(device(t, dir).Workspace(ctx, "team"))
	if err := hers.CatchUp(ctx); !errors.Is(err, app.ErrUnreachable) {
		t.Errorf("catch up alone: %v", err)
	}
	absent := must(hers.Peers(ctx))[0]
	if absent.Online || absent.Behind != 2 || absent.LastContact.Before(met.LastContact) || absent.LastContact.After(closed) {
		t.Errorf("Bob is %+v, and was %+v", absent, met)
	}
	if absent.Problem == nil || absent.Problem.Cause != app.CauseUnreachable {
		t.Errorf("his problem is %+v", absent.Problem)
	}

	update(ctx, must(app.LoadIn[Card](ctx, hers, "3")), func(c *Card) { c.Done = true })
	if behind := must(hers.Peers(ctx))[0].Behind; behind != 3 {
		t.Errorf("after a further edit he is behind in %d documents", behind)
	}
}

func TestCatchUpBringsAllThatAMemberHas(t *testing.T) {
	x := newTeam(t, app.Write)
	old := must(app.CreateIn[Card](x.ctx, x.ann, "old"))
	check(x.bob.CatchUp(x.ctx))

	x.bobApp.SetOnline(false)
	update(x.ctx, old, func(c *Card) { c.Title = "old" })
	for i := range 20 {
		name := fmt.Sprint(i)
		update(x.ctx, must(app.CreateIn[Card](x.ctx, x.ann, name)), func(c *Card) { c.Title = name })
	}
	if err := x.bob.CatchUp(x.ctx); !errors.Is(err, app.ErrOffline) {
		t.Errorf("catch up offline: %v", err)
	}
	if p := must(x.ann.Peers(x.ctx))[0]; p.Online || p.Behind != 22 || p.Problem == nil || p.Problem.Cause != app.CauseSilent {
		t.Errorf("with his sync off, Bob is %+v: %+v", p, p.Problem)
	}

	x.bobApp.SetOnline(true)
	check(x.bob.CatchUp(x.ctx))
	x.bobApp.SetOnline(false)
	docs := must(x.bob.Docs(x.ctx))
	if len(docs) != 21 {
		t.Errorf("Bob lists %d documents", len(docs))
	}
	for _, d := range docs {
		same(t, must(must(app.LoadIn[Card](x.ctx, x.bob, d.ID)).Read(x.ctx)).Value.Title, d.Name)
	}
}

// withoutPeers returns the rest of a status that lists one other device.
func withoutPeers(t *testing.T, s app.Status) app.Status {
	t.Helper()
	if len(s.Peers) != 1 {
		t.Errorf("the status lists the devices %+v", s.Peers)
	}
	s.Peers = nil
	return s
}
