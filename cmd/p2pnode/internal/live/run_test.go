package live

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// patience ends before a safety scan could find a missed change.
const patience = 50 * time.Second

// during runs f until the test ends.
func during(t *testing.T, f func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() { t.Log(f(t.Context())) })
	t.Cleanup(running.Wait)
}

func (s *source) run(ctx context.Context) error {
	return s.Run(ctx, func(Published) error { return nil })
}

func TestAnOldWordIsNotUpToDate(t *testing.T) {
	b := Board{status: Status{State: UpToDate}}
	for age, want := range map[time.Duration]State{0: UpToDate, time.Minute: Unknown} {
		b.setContact(func() time.Time { return time.Now().Add(-age) })
		if got := b.Read().State; got != want {
			t.Errorf("after %s the state is %s, want %s", age, got, want)
		}
	}
}

func TestBothEndsNoticeChangesAndShowThem(t *testing.T) {
	s := newSource(t, "a", "b", "d/e/c", "calm/x.log")
	s.options.Watch.Ignore.Git = true
	s.restart()
	f, dir := newFollower(t, s.wantVersion(counts{files: 4, hashed: 4}).Ticket)
	during(t, s.run)
	during(t, f.Run)
	arrives := func(at, text string) {
		t.Helper()
		testbed.Await(t, patience, at, func() bool { got, _ := os.ReadFile(filepath.Join(dir, at)); return string(got) == text })
	}
	arrives("calm/x.log", "calm/x.log")
	s.write("d/e/c", "edited")
	arrives("d/e/c", "edited")
	s.write(".gitignore", "*.log")
	arrives("calm/x.log", "")
	must.Do(os.Remove(filepath.Join(dir, "d/e/c")))
	arrives("d/e/c", "edited")
	testbed.Await(t, patience, "the receipt", func() (current bool) {
		for peer := range s.options.Client.Followers(t.Context(), s.dir) {
			current = peer.Current && peer.Version == f.Board.Read().Version
		}
		return current && f.Board.Read().State == UpToDate
	})
	s.write("d/.gitignore", "no text\x00")
	testbed.Await(t, patience, "the held folder", func() bool { return slices.Equal(s.o.Board.Read().Held, []string{"d"}) })
}

func TestAResumedPublisherMakesNoShareAndForgetsNoExclusion(t *testing.T) {
	s := newSource(t, "a")
	s.options.Ticket = s.wantVersion(counts{files: 1, hashed: 1}).Ticket
	must.Do(s.o.Client.SetExclusions(t.Context(), s.dir, ""))
	s.restart()
	s.wantRefusal("no record")
	must.Get(s.o.Client.Withdraw(t.Context(), s.options.Ticket))
	s.restart()
	s.wantRefusal(ErrEnded.Error())
}

func TestATicketOfAnotherKeyIsNotUpToDate(t *testing.T) {
	s := newSource(t, "a")
	old := must.Get(ticket.Parse(s.wantVersion(counts{files: 1, hashed: 1}).Ticket))
	old.Peer.ID = openNode(t).ID()
	s.options.Ticket = old.String()
	s.restart()
	during(t, s.run)
	testbed.Await(t, patience, "the failure", func() bool { return strings.Contains(s.o.Board.Read().Problem, "another key") })
	if got := s.o.Board.Read().State; got != Failing {
		t.Errorf("the state is %s, want %s", got, Failing)
	}
}

func TestAMoveWidensNoShare(t *testing.T) {
	for pattern, refused := range map[string]bool{"/maps/secret": true, "**/ma*/secret": true, "secret\n/other/x": false} {
		t.Run("", func(t *testing.T) {
			s := newSource(t, "a", "secret", "../.git/HEAD")
			s.write("../.gitignore", pattern)
			s.options.Watch.Ignore.Git = true
			s.restart()
			s.options.Ticket = s.wantVersion(counts{files: 1, hashed: 1}).Ticket
			s.Close()
			to := filepath.Join(must.Get(filepath.EvalSymlinks(t.TempDir())), "atlas")
			if err := Move(t.Context(), s.options, to, func() error { return os.Rename(s.dir, to) }); (err != nil) != refused {
				t.Fatalf("a move with %q: got %v, want a refusal: %t", pattern, err, refused)
			}
			if !refused {
				s.options.Add.Share.Live = to
				s.restart()
				s.wantVersion(counts{files: 1, hashed: 1})
			}
		})
	}
}

func TestACollectionKeepsTheVersionsOfOtherFolders(t *testing.T) {
	s := newSource(t, "a")
	f, _ := newFollower(t, s.wantVersion(counts{files: 1, hashed: 1}).Ticket)
	paused := must.Get(f.Once(t.Context())).Cid
	f.Collector = &Collector{Mark: f.Mirror.State("collected")}
	f.Collector.Versions = func(context.Context) ([]cid.Cid, error) { return []cid.Cid{paused}, nil }
	must.Do(os.Chtimes(f.Collector.Mark, time.Time{}, time.Now().Add(-2*collectPeriod)))
	s.write("a", "second")
	s.wantVersion(counts{files: 1, hashed: 1})
	must.Get(f.Once(t.Context()))
	if _, err := f.Node.Local().Get(t.Context(), paused); err != nil {
		t.Error(err)
	}
}

func TestALostVersionGivesWayToTheNext(t *testing.T) {
	s := newSource(t, "a", "b")
	s.o.Add.InPlace = true
	f, _ := newFollower(t, s.wantVersion(counts{files: 2, hashed: 2}).Ticket)
	must.Do(os.Remove(s.path("b")))
	f.newest = make(chan node.Version, 1)
	f.newest <- node.Version{}
	if _, err := f.apply(t.Context(), must.Get(f.Node.Newest(t.Context(), f.Ref))); !errors.Is(err, errSuperseded) {
		t.Error(err)
	}
}

func TestAVersionGivesNoWayToItself(t *testing.T) {
	testbed.Long(t)
	s := newSource(t, "a", "b")
	s.o.Add.InPlace = true
	f, _ := newFollower(t, s.wantVersion(counts{files: 2, hashed: 2}).Ticket)
	must.Do(os.Remove(s.path("b")))
	v := must.Get(f.Node.Newest(t.Context(), f.Ref))
	f.newest = make(chan node.Version, 1)
	f.announced.Store(v.Cid)
	f.newest <- v
	if _, err := f.apply(t.Context(), v); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("got %v, want %v", err, block.ErrNotFound)
	}
}

// reports is a meter that only passes on the node's reports.
type reports struct {
	download.Progress
	handle func(control.Progress)
}

func (reports) Show(_, _ int64)             {}
func (reports) End()                        {}
func (r reports) Report(p control.Progress) { r.handle(p) }

func TestAnUpdateKeepsItsBytesThroughAnOutage(t *testing.T) {
	testbed.Long(t)
	s := newSource(t)
	o := node.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Network: "live-test", NoMDNS: true, NoNATTraversal: true}
	o.Limits.UpBytesPerSec = exchange.LimitMin
	o.LimitLAN = true
	sender := must.Get(node.Open(t.Context(), o))
	t.Cleanup(func() { sender.Close() })
	s.options.Client.Close()
	s.options.Client = control.Local(control.New(sender, control.Options{}))
	s.restart()
	noise := make([]byte, 400_000)                 // which no compression hurries
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // it never fails
	content := string(noise)
	s.write("a", content)
	f, dir := newFollower(t, s.wantVersion(counts{files: 1, hashed: 1}).Ticket)

	// The sender leaves in the middle of the only leaf, and returns once the follower waits for it.
	var leave sync.Once
	var kept atomic.Int64
	f.StartMeter = func() download.Progress {
		return reports{handle: func(p control.Progress) {
			if p.Arriving > 100_000 {
				leave.Do(func() { must.Do(sender.Pause()) })
			}
			if p.Phase == string(redial.PeerAway) && kept.CompareAndSwap(0, p.Arriving) {
				must.Do(sender.Resume())
			}
		}}
	}
	f.OnState = func(_ node.Version, problem string) {
		if problem != "" {
			t.Errorf("the update has failed: %s", problem)
			must.Do(sender.Resume())
		}
	}
	during(t, f.Run)
	testbed.Await(t, patience, "the file", func() bool {
		got, _ := os.ReadFile(filepath.Join(dir, "a"))
		return string(got) == content
	})
	if got := kept.Load(); got < 100_000 {
		t.Errorf("the follower has waited with %d bytes of the leaf, want at least 100000", got)
	}
}

func TestEventsLoseNoChange(t *testing.T) {
	s, r := newSource(t), rand.New(rand.NewPCG(2, 0))
	for i := range 30 { // so that no round is a mass deletion
		s.write(fmt.Sprint("keep/", i), "")
	}
	s.wantVersion(counts{files: 30, hashed: 30})
	during(t, s.run)
	anyPath := func() string { return s.path(fmt.Sprintf("%d/%d/%d", r.IntN(3), r.IntN(3), r.IntN(3))[:1+2*r.IntN(3)]) }
	pack := func(w *tar.Writer) error {
		return scan.New(scan.Options{NeededModes: true}).PackSource(t.Context(), w, s.options.Watch.Source)
	}
	for i := range 6 {
		for j := range 12 { // many of these fail
			name := anyPath()
			_ = os.MkdirAll(name, 0o777)
			_ = os.WriteFile(filepath.Join(name, "file"), fmt.Append(nil, i, j), 0o644)
			_ = os.Rename(anyPath(), anyPath())
		}
		_ = os.RemoveAll(anyPath())
		fresh := must.Get(s.options.Client.AddTree(t.Context(), pack, control.AddOptions{OnlyHash: true}, nil))
		testbed.Await(t, patience, fmt.Sprint("round ", i), func() bool { return s.o.Board.Read().Version == fresh.Cid })
	}
}
