package control_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestALostRemovalIsReportedAndReapplied(t *testing.T) {
	ctx := t.Context()
	lost, heir := control.Local(control.New(newNode(t), control.Options{})), control.Local(control.New(newNode(t), control.Options{}))
	defer lost.Close()
	defer heir.Close()
	carry := func() control.Doc {
		archive, err := lost.ExportDoc(ctx, "d")
		must.Succeed(t, err)
		defer archive.Close()
		d, err := heir.ImportDoc(ctx, archive, "d")
		must.Succeed(t, err)
		return d
	}
	created, err := lost.CreatePrivateDoc(ctx, "d", "")
	must.Succeed(t, err)
	carol := replica.NewRecoveryKey().Card().String()
	_, err = lost.InviteCard(ctx, "d", carol, control.InviteOptions{Role: "write"})
	must.Succeed(t, err)
	carry()
	_, err = lost.SetRole(ctx, "d", carol, "read")
	must.Succeed(t, err)

	r, err := heir.RecoverDoc(ctx, "d", created.RecoveryKey, control.RecoverOptions{})
	if err != nil || r.Reached != 0 || len(r.Unreached) != 1 {
		t.Fatalf("recovery from an export: %+v, %v", r, err)
	}
	if w := carry().LostWork; w == nil || len(w.Removed) != 1 {
		t.Fatalf("the lost work is %+v, want the demotion", w)
	}
	_, err = heir.ReapplyDoc(ctx, "d", created.RecoveryKey)
	must.Succeed(t, err)
	if w, m := carry().LostWork, membersOf(t, heir, "d")[1]; w != nil || m.Role != "read" {
		t.Errorf("afterwards %+v is lost, and the member is %+v", w, m)
	}
}
