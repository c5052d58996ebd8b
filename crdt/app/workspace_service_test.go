package app_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"path/filepath"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/node"
)

// call returns the two ends of a connection from one workspace to the listener of a device.
func call(ctx context.Context, from *app.Workspace, to *app.App, l net.Listener) (dialled, accepted net.Conn) {
	return must(from.Dial(ctx, to.Device()+":80", "chat")), must(l.Accept())
}

func errOf[T any](_ T, err error) error { return err }

func TestWorkspaceAdmitsOnlyMembers(t *testing.T) {
	x := newTeam(t, app.Read)
	l := must(x.ann.Listen("chat"))
	dialled, accepted := call(x.ctx, x.bob, x.annApp, l)
	same(t, []string{dialled.RemoteAddr().String(), accepted.RemoteAddr().String()}, []string{x.annApp.Device(), x.bobApp.Device()})

	// The name is apart from the node's, and from that of another workspace with the same members.
	failsWith(t, errOf(x.bobApp.Node().Dial(x.ctx, x.annApp.Node().Addrs()[0], "chat")), app.ErrRefused)
	other := must(x.annApp.CreateWorkspace(x.ctx, "other"))
	bobsOther := must(x.bobApp.JoinWorkspace(x.ctx, must(other.Invite(x.ctx, app.Read)), "other"))
	failsWith(t, errOf(bobsOther.Dial(x.ctx, x.annApp.Device(), "chat")), app.ErrRefused)

	failsWith(t, errOf(x.ann.Dial(x.ctx, device(t, "").Device(), "chat")), app.ErrNoMember)
}

func TestKeeperIsNoMemberToDial(t *testing.T) {
	x := newTeam(t, app.Read)
	keeper := must(node.Open(x.ctx, node.Options{Listen: local().Listen, NoMDNS: true, KeepFor: []peer.ID{x.annApp.Node().ID()}}))
	defer keeper.Close()
	check(x.ann.AddKeeper(x.ctx, keeper.Addrs()[0]))
	failsWith(t, errOf(x.ann.Replica().Admit(x.ctx, keeper.ID())), app.ErrNoMember)
}

func TestRemovalEndsConnections(t *testing.T) {
	x := newTeam(t, app.Write)
	annsListener, bobsListener := must(x.ann.Listen("chat")), must(x.bob.Listen("chat"))
	bobDialled, annAccepted := call(x.ctx, x.bob, x.annApp, annsListener)
	annDialled, bobAccepted := call(x.ctx, x.ann, x.bobApp, bobsListener)

	must(x.ann.Remove(x.ctx, x.bobApp.Device(), app.RemoveOptions{}))
	for _, c := range []net.Conn{annAccepted, annDialled} {
		failsWith(t, errOf(c.Write([]byte("secret"))), app.ErrNoMember)
	}
	for _, c := range []net.Conn{bobDialled, bobAccepted} {
		if got, err := io.ReadAll(c); len(got) > 0 || err == nil {
			t.Errorf("the removed member has read %q, %v", got, err)
		}
	}
	if _, err := x.bob.Dial(x.ctx, x.annApp.Device(), "chat"); err == nil {
		t.Error("the removed member can dial")
	}
}

func TestNewcomerReachesAMemberWhoWasAway(t *testing.T) {
	x := newTeam(t, app.Write)
	l := must(x.bob.Listen("chat"))
	check(x.bobApp.Node().Pause())
	carlApp := device(t, "")
	carl := must(carlApp.JoinWorkspace(x.ctx, must(x.ann.Invite(x.ctx, app.Read)), "team"))
	check(x.bobApp.Node().Resume())

	_, accepted := call(x.ctx, carl, x.bobApp, l)
	same(t, accepted.RemoteAddr().String(), carlApp.Device())
}

func TestDeviceThatCouldMissARemovalAdmitsNobody(t *testing.T) {
	ctx, dir := patient(t), t.TempDir()
	annApp, bobApp := device(t, dir), device(t, "")
	ann := must(annApp.CreateWorkspace(ctx, "team"))
	bob := must(bobApp.JoinWorkspace(ctx, must(ann.Invite(ctx, app.Write)), "team"))
	dialled, _ := call(ctx, ann, bobApp, must(bob.Listen("chat")))

	annApp.SetOnline(false)
	failsWith(t, errOf(dialled.Write([]byte("secret"))), app.ErrOffline)
	failsWith(t, errOf(ann.Dial(ctx, bobApp.Device(), "chat")), app.ErrOffline)

	backup := filepath.Join(t.TempDir(), "backup")
	var stream bytes.Buffer
	check(annApp.Node().Backup(ctx, &stream, nil))
	must(must(node.OpenBackup(backup)).Take(&stream))
	check(annApp.Close())
	bobApp.SetOnline(false) // or a sync with him would confirm the members
	restored := must(device(t, backup).Workspace(ctx, "team"))
	failsWith(t, errOf(restored.Dial(ctx, bobApp.Device(), "chat")), app.ErrUnconfirmed)
}
