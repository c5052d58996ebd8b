package app_test

import (
	"context"
	"errors"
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
