package app_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// A team is Ann's workspace, which Bob has joined.
type team struct {
	ctx      context.Context
	annApp   *app.App
	bobApp   *app.App
	ann, bob *app.Workspace
}

func newTeam(t *testing.T, bob app.Role) *team {
	x := &team{ctx: patient(t), annApp: device(t, ""), bobApp: device(t, "")}
	x.ann = must(x.annApp.CreateWorkspace(x.ctx, "team"))
	x.bob = must(x.bobApp.JoinWorkspace(x.ctx, must(x.ann.Invite(x.ctx, bob)), "team"))
	return x
}

func TestWorkspaceTakesAReadersPhone(t *testing.T) {
	x := newTeam(t, app.Read)
	must(app.CreateIn[Board](x.ctx, x.ann, "plan"))
	phone := device(t, "")
	check(phone.JoinDevice(x.ctx, must(x.bobApp.LinkDevice(x.ctx)), "phone"))

	if _, err := x.ann.AddDevice(x.ctx, device(t, "").Card()); err == nil {
		t.Error("a stranger's device was added")
	}
	joined := must(phone.JoinWorkspace(x.ctx, must(x.ann.AddDevice(x.ctx, phone.Card())), "team"))
	must(app.LoadIn[Board](x.ctx, joined, "plan"))
	if members := must(x.ann.Members(x.ctx)); len(members) != 2 {
		t.Errorf("the members are %v", members)
	}
}

func TestWaitSentNeedsACopyOfAnAttachment(t *testing.T) {
	x := newTeam(t, app.Write)
	plan := must(app.CreateIn[Card](x.ctx, x.bob, "plan"))
	blob := must(plan.Attach(x.ctx, strings.NewReader("content"), "file"))
	update(x.ctx, plan, func(c *Card) { c.File = blob })
	err := x.bob.WaitSent(x.ctx)
	if unsent, ok := errors.AsType[*app.UnsentError](err); !ok || unsent.Docs[0].Name != "plan" {
		t.Fatalf("wait while only Bob has the attachment: %v", err)
	}

	file := must(must(app.LoadIn[Card](x.ctx, x.ann, "plan")).OpenAttachment(x.ctx, blob))
	must(io.ReadAll(file))
	check(file.Close())
	check(x.bob.WaitSent(x.ctx))
}

func TestWorkspaceStatusNamesAnUnsentAttachment(t *testing.T) {
	x := newTeam(t, app.Write)
	plan := must(app.CreateIn[Card](x.ctx, x.bob, "plan"))
	blob := must(plan.Attach(x.ctx, strings.NewReader("content"), "file"))
	update(x.ctx, plan, func(c *Card) { c.File = blob })
	check(x.bob.WaitDelivered(x.ctx))
	if s := must(x.bob.Status(x.ctx)); !s.Delivered || len(s.Unsent) != 1 || s.Unsent[0].Name != "plan" {
		t.Errorf("the status is %+v", s)
	}

	check(x.bob.Delete(x.ctx, "plan"))
	if _, err := app.LoadIn[Card](x.ctx, x.bob, "plan"); !errors.Is(err, app.ErrUnknown) {
		t.Errorf("open a deleted document by its name: %v", err)
	}
	x.bobApp.SetOnline(false)
	if s := must(x.bob.Status(x.ctx)); s.Delivered || len(s.Unsent) > 0 {
		t.Errorf("offline, and with the document in the trash, the status is %+v", s)
	}
}

func TestWorkspaceIsLeftOnceItsAttachmentsAreFetched(t *testing.T) {
	x := newTeam(t, app.Write)
	plan := must(app.CreateIn[Card](x.ctx, x.bob, "plan"))
	blob := must(plan.Attach(x.ctx, strings.NewReader("content"), "file"))
	update(x.ctx, plan, func(c *Card) { c.File = blob })
	_, err := x.bob.Leave(x.ctx, app.LeaveOptions{})
	if _, ok := errors.AsType[*app.UnsentError](err); !ok {
		t.Fatalf("leave with the only copy of an attachment: %v", err)
	}

	file := must(must(app.LoadIn[Card](x.ctx, x.ann, "plan")).OpenAttachment(x.ctx, blob))
	must(io.ReadAll(file))
	check(file.Close())
	if left := must(x.bob.Leave(x.ctx, app.LeaveOptions{})); !left.Asked || len(left.Owned) > 0 {
		t.Errorf("Bob has left with %+v", left)
	}
}

func TestWorkspaceIsTakenOver(t *testing.T) {
	x := newTeam(t, app.Write)
	check(x.ann.SetName(x.ctx, x.annApp.Device(), "Ann"))
	must(app.CreateIn[Card](x.ctx, x.ann, "plan"))
	if removal := must(x.bob.TakeOver(x.ctx, x.annApp.Device(), x.ann.RecoveryKey())); len(removal.Pending) > 0 {
		t.Errorf("the takeover leaves %v", removal.Pending)
	}

	former, creator := must(x.bob.FormerMembers(x.ctx)), must(x.bob.Creator(x.ctx, "plan"))
	if len(former) != 1 || former[0].Name != "Ann" || former[0].ID != creator.Member {
		t.Errorf("the former members are %v, and the creator is %v", former, creator)
	}
}
