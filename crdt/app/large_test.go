package app_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

type post struct {
	From, Text string
	Replies    app.List[string]
}

type forum struct{ Posts app.List[post] }

// allocationsOf counts those of all goroutines.
func allocationsOf(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs
}

func TestLoadLeavesItemsPacked(t *testing.T) {
	const count = 3000
	ctx, dir := patient(t), t.TempDir()
	first := must(app.Open(ctx, dir, local()))
	d := must(app.Create[forum](ctx, first, "doc"))
	update(ctx, d, func(f *forum) {
		for i := range count {
			f.Posts.Append(post{From: "Ann", Text: fmt.Sprint(i)})
		}
	})
	want := must(d.Read(ctx))
	check(first.Close())

	second := device(t, dir)
	if n := allocationsOf(func() { d = must(app.Load[forum](ctx, second, "doc")) }); n > 25*count {
		t.Errorf("the load has made %d allocations for each item", n/count)
	}
	same(t, must(d.Read(ctx)), want)

	// The document now has both packed items and new ones.
	update(ctx, d, func(f *forum) {
		for i := range 50 {
			must(f.Posts.Insert(i*i, post{From: "Bob"}))
		}
	})
	same(t, must(must(app.Load[forum](ctx, second, "doc")).Read(ctx)), must(d.Read(ctx)))
}

// Each read of a packed item makes new nodes. Writing them back must not count as an edit of their values.
func TestAnEditOfAPackedItemWritesOnlyItsChanges(t *testing.T) {
	var id, reply app.ID
	p := newPair(t, func(f *forum) {
		var first post
		reply = first.Replies.Append("old")
		id = f.Posts.Append(first)
	})
	merged := p.apart(func(f *forum) {
		check(f.Posts.Update(id, func(x *post) { check(x.Replies.Update(reply, func(s *string) { *s = "new" })) }))
	}, func(f *forum) {
		read, _ := f.Posts.Get(id)
		read.Replies.Append("second")
		check(f.Posts.Update(id, func(x *post) { *x = read }))
	})
	got, _ := merged.Posts.Get(id)
	if text, _ := got.Replies.Get(reply); text != "new" || got.Replies.Len() != 2 {
		t.Errorf("%d replies, of which the first is %q", got.Replies.Len(), text)
	}
}

type photoAlbum struct{ Photos app.Map[app.Blob] }

func TestOneMoreAttachmentCostsTheSame(t *testing.T) {
	testbed.SlowUnderRace(t)
	ctx, ann, o := patient(t), device(t, ""), local()
	keeper := must(node.Open(ctx, node.Options{NoMDNS: true, Listen: o.Listen, KeepFor: []peer.ID{ann.Node().ID()}}))
	defer keeper.Close()
	o.FetchAttachments = true
	bob := must(app.Open(ctx, "", o))
	defer bob.Close()
	a := must(app.Create[photoAlbum](ctx, ann, ""))
	check(a.AddKeeper(ctx, keeper.Addrs()[0]))
	b := must(app.Join[photoAlbum](ctx, bob, must(a.Invite(ctx, app.Read)), ""))

	var photo app.Blob
	add := func(photos int) {
		var v app.Version
		for range photos {
			photo = must(a.Attach(ctx, strings.NewReader("photo"), ""))
			v = update(ctx, a, func(x *photoAlbum) { x.Photos.Set(photo.Root.String(), photo) })
		}
		check(a.WaitKept(ctx, v))
		check(b.Wait(ctx, v))
		check(bob.Node().FetchAttachments(ctx, b.Replica().ID()))
		check(must(b.OpenAttachment(ctx, app.Blob{Root: photo.Root})).Close())
		must(a.Status(ctx))
	}
	costAfter := func(photos int) uint64 {
		add(photos)
		one := func() uint64 { return allocationsOf(func() { add(1) }) }
		return min(one(), one(), one(), one(), one())
	}
	if few, many := costAfter(5), costAfter(200); many > 2*few {
		t.Errorf("one more photo takes %d allocations after 5, and %d after 200", few, many)
	}

	check(b.Wait(ctx, update(ctx, a, func(x *photoAlbum) { check(x.Photos.Delete(photo.Root.String())) })))
	_, err := b.OpenAttachment(ctx, app.Blob{Root: photo.Root})
	failsWith(t, err, app.ErrNotFound)
}
