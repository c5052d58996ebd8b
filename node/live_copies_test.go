package node_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func awaitCopies(t *testing.T, n *node.Node, have, wanted int) (c node.Copies) {
	t.Helper()
	testbed.Await(t, time.Minute, "the count of copies", func() bool {
		c = must.Get(n.Copies(t.Context(), liveID))
		return c.Have == have && c.Wanted == wanted
	})
	return c
}

func TestALostFollowerIsKnownUntilItIsForgotten(t *testing.T) {
	t.Parallel()
	ctx, o := t.Context(), node.Options{Repo: t.TempDir()}
	publisher, replica := unrelayed(t, o), unrelayed(t, node.Options{})
	must.Get(replica.PinNewest(ctx, publishText(t, publisher, "one", node.ShareOptions{}), "", nil))
	publishText(t, publisher, "two", node.ShareOptions{})
	two := cidOfText(t, publisher, "two")
	must.Succeed(t, publisher.WaitCopies(ctx, liveID, two, 1))
	awaitCopies(t, publisher, 1, 1)
	if err := publisher.ForgetFollower(ctx, liveID, replica.ID()); !errors.Is(err, node.ErrFollowing) {
		t.Errorf("a connected follower: %v", err)
	}

	must.Succeed(t, replica.Close())
	awaitCopies(t, publisher, 0, 1)
	must.Succeed(t, publisher.Close())
	publisher = unrelayed(t, o)
	if f := awaitCopies(t, publisher, 0, 1).Followers[0]; f.Peer != replica.ID() || f.Version != two || f.Connected || f.Contact.IsZero() {
		t.Errorf("after a restart: %+v", f)
	}

	must.Succeed(t, publisher.ForgetFollower(ctx, liveID, replica.ID()))
	awaitCopies(t, publisher, 0, 0)
	must.Succeed(t, publisher.WantCopies(ctx, liveID, 3), publisher.Close())
	if c := awaitCopies(t, unrelayed(t, o), 0, 3); len(c.Followers) > 0 {
		t.Errorf("forgotten, but back: %+v", c)
	}
}

func TestOnlyAWholeVersionIsACopy(t *testing.T) {
	t.Parallel()
	ctx, publisher := t.Context(), unrelayed(t, node.Options{})
	text := publishText(t, publisher, "one", node.ShareOptions{})
	visit := func(applied func(*node.Node, node.Version)) {
		n := unrelayed(t, node.Options{})
		applied(n, must.Get(n.Newest(ctx, text)))
		adapter.Of(n).TakeLeave(ctx, text)
		must.Succeed(t, n.Close())
	}
	visit(func(n *node.Node, v node.Version) { adapter.Of(n).AppliedInPart(text, v) })
	visit(func(n *node.Node, v node.Version) { adapter.Of(n).Applied(text, v) })
	c := awaitCopies(t, publisher, 1, 1)
	if len(c.Followers) != 2 {
		t.Errorf("got %+v", c)
	}

	waited := make(chan error)
	go func() { waited <- publisher.WaitCopies(ctx, liveID, c.Version, 2) }()
	publishText(t, publisher, "two", node.ShareOptions{})
	if err := <-waited; !errors.Is(err, node.ErrReplaced) {
		t.Errorf("after a new version: %v", err)
	}

	// The receipts for the first head say nothing about today.
	must.Succeed(t, publisher.RevertLive(ctx, liveID, c.Version))
	go func() { waited <- publisher.WaitCopies(ctx, liveID, c.Version, 1) }()
	must.Get(publisher.Withdraw(ctx, text))
	if err := <-waited; !errors.Is(err, node.ErrNotShared) {
		t.Errorf("after a withdrawal: %v", err)
	}
}

func TestALiveShareRevertsToAStoredVersion(t *testing.T) {
	t.Parallel()
	ctx, publisher, replica := t.Context(), unrelayed(t, node.Options{}), unrelayed(t, node.Options{})
	publishText(t, publisher, "one", node.ShareOptions{})
	publishText(t, publisher, "two", node.ShareOptions{})
	must.Get(replica.PinNewest(ctx, publishText(t, publisher, "three", node.ShareOptions{}), "", nil))
	must.Get(publisher.GC(ctx, node.GCOptions{}))

	list := must.Get(publisher.LiveVersions(ctx, liveID))
	if len(list) != 3 || !list[0].Replaced.IsZero() || list[1].Cid != cidOfText(t, publisher, "two") || !list[1].Stored || list[2].Stored {
		t.Fatalf("got %+v", list)
	}
	if err := publisher.RevertLive(ctx, liveID, list[2].Cid); !errors.Is(err, node.ErrVersionGone) {
		t.Errorf("a collected version: %v", err)
	}
	if err := publisher.RevertLive(ctx, liveID, addText(t, publisher, "other", node.AddOptions{})); !errors.Is(err, node.ErrVersionGone) {
		t.Errorf("other content: %v", err)
	}
	must.Succeed(t, publisher.RevertLive(ctx, liveID, list[1].Cid))
	awaitFollowingPin(t, replica, list[1].Cid)
	newBystander(t).expect("after a revert", publisher, false, list[1].Cid)
}

func TestAPinWaitsForRoomAndSaysSo(t *testing.T) {
	testbed.Long(t)
	ctx, publisher := t.Context(), unrelayed(t, node.Options{})
	replica := unrelayed(t, node.Options{Repo: t.TempDir(), StorageMax: node.StorageMaxMin})
	text := publishText(t, publisher, "one", node.ShareOptions{})
	must.Get(replica.PinNewest(ctx, text, "maps", nil))
	ballast := must.Get(replica.Add(ctx, bytes.NewReader(randomBytes(1, node.StorageMaxMin*6/10)), node.AddOptions{}))
	data := randomBytes(2, node.StorageMaxMin*4/10)
	publish := func() node.Version {
		must.Get(publisher.Add(ctx, bytes.NewReader(data), node.AddOptions{Share: &node.ShareOptions{Live: liveID}}))
		return must.Get(publisher.Newest(ctx, text))
	}
	large := publish().Cid

	testbed.Await(t, time.Minute, "the pin's problem", func() (stuck bool) {
		for p := range replica.FollowingPins(ctx) {
			stuck = !p.Behind.IsZero() && p.Newest == large && p.Problem != ""
		}
		return stuck
	})
	if _, err := replica.PinNewest(ctx, text, "", nil); !errors.Is(err, disk.ErrLimit) {
		t.Errorf("pinning it again: %v", err)
	}
	s := replica.Stats()
	if fetched := s.Exchange.BytesIn + s.Exchange.Swarm.BytesIn; fetched > 1<<20 || s.Pins != 2 || s.FollowingPins != 1 || s.PinsBehind != 1 {
		t.Errorf("fetched %d bytes; %d pins, %d following, %d behind", fetched, s.Pins, s.FollowingPins, s.PinsBehind)
	}
	named := false
	for f := range replica.Doctor(ctx) {
		if f.Name == "pins" {
			named = f.State == node.FindingProblem && strings.Contains(f.Found, "maps")
			break
		}
	}
	if !named {
		t.Error("the doctor does not name the pin")
	}

	must.Succeed(t, replica.Unpin(ctx, ballast.Cid))
	awaitFollowingPin(t, replica, large)

	// The repo has no room for this version a second time, but it needs only its changes.
	data = append(data, randomBytes(3, node.StorageMaxMin*3/10)...)
	awaitFollowingPin(t, replica, publish().Cid)
	testbed.Await(t, time.Minute, "the end of the lag", func() bool { return replica.Stats().PinsBehind == 0 })
}
