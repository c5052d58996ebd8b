package folders

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func followed(l List, name string) Folder {
	return Folder{ID: name, Path: filepath.Join(l.Repo, name), Ref: "/ipns/example.org", Follow: &Follow{Exec: "reload"}}
}

func wantStates(t *testing.T, l List, want ...live.State) []Report {
	t.Helper()
	reports, err := l.Reports(t.Context())
	if err != nil || !slices.EqualFunc(reports, want, func(r Report, s live.State) bool { return r.State == s }) {
		t.Fatalf("got %+v, want %v: %v", reports, want, err)
	}
	return reports
}

func TestOnlyACommandGivesConsent(t *testing.T) {
	l := List{Repo: t.TempDir()}
	must.Succeed(t, errors.Join(l.Put(t.Context(), followed(l, "a")), l.Put(t.Context(), followed(l, "b"))))
	saved, err := os.ReadFile(l.file())
	must.Succeed(t, err)
	must.Succeed(t, os.WriteFile(l.file(), bytes.Replace(saved, []byte("reload"), []byte("other"), 1), 0o600))
	wantStates(t, l, live.Paused, live.Stopped)
	must.Succeed(t, l.Remove(t.Context(), followed(l, "b")))
	wantStates(t, l, live.Paused)
	must.Succeed(t, os.WriteFile(l.file(), saved, 0o600))
	wantStates(t, l, live.Paused, live.Paused)

	must.Succeed(t, os.WriteFile(l.file(), bytes.Replace(saved, []byte("exec"), []byte("later_flag"), 1), 0o600))
	if l.Put(t.Context(), followed(l, "c")) == nil {
		t.Error("the list of a later release was overwritten")
	}
	if followed(l, "\xff").Check() == nil {
		t.Error("a path that JSON changes was accepted")
	}
}

func TestAnotherUsersListIsNotRun(t *testing.T) {
	l := List{Repo: t.TempDir()}
	if runtime.GOOS == "windows" || os.Chown(l.Repo, os.Getuid()+1, -1) != nil {
		t.Skip("cannot give a folder away")
	}
	if err := Run(t.Context(), l, RunOptions{}); control.Explain(err).Code != control.CodeAuth {
		t.Error(err)
	}
}

func TestConcurrentCommandsLoseNoFolder(t *testing.T) {
	l := List{Repo: t.TempDir()}
	failures := make(chan error)
	for i := range 6 {
		go func() { failures <- l.Put(t.Context(), followed(l, strconv.Itoa(i))) }()
	}
	for range 6 {
		must.Succeed(t, <-failures)
	}
	wantStates(t, l, slices.Repeat([]live.State{live.Stopped}, 6)...)
}

func TestTheRunnerObeysTheList(t *testing.T) {
	l := List{Repo: t.TempDir()}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var running atomic.Int32
	events, ended := make(chan struct{}), make(chan error, 1)
	folder := func(ctx context.Context, f Folder, board *live.Board) error {
		if f.ID == "broken" {
			return errors.New("no disk")
		}
		running.Add(1)
		defer running.Add(-1)
		board.Update(func(s *live.Status) { s.State, s.Version = live.UpToDate, "bafkqaaa" })
		events <- struct{}{}
		<-ctx.Done()
		return nil
	}
	must.Succeed(t, l.Put(ctx, followed(l, "broken")))
	go func() {
		ended <- Run(ctx, l, RunOptions{Folder: folder, Note: t.Logf, Begin: func([]Folder) error { return nil },
			Warn: func(string, ...any) { events <- struct{}{} }})
	}()
	select {
	case <-events:
	case err := <-ended:
		t.Fatal(err)
	}
	must.Succeed(t, l.Put(ctx, followed(l, "a")))
	<-events
	wantStates(t, l, live.UpToDate, live.Failing)
	_ = l.Change(ctx, followed(l, "a"), func() (Folder, error) {
		if kept, _ := l.Versions(ctx); running.Load() != 0 || len(kept) != 1 {
			t.Errorf("during a pause %d folders run, and a collection keeps %v", running.Load(), kept)
		}
		return Folder{}, errors.New("refused")
	})
	<-events
	cancel()
	must.Succeed(t, <-ended)
	if r := wantStates(t, l, live.Stopped, live.Stopped); r[0].Version == "" {
		t.Error("the version is forgotten")
	}
}
