package app_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"iter"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

var trackerDir = flag.String("tracker", "", "a `folder` in which BenchmarkView keeps its workspaces for the next run")

type issueRow struct {
	Title, Editor string
	Edited        time.Time
}

func openIssues(w *app.Workspace) *app.View[issueRow] {
	return must(app.OpenView(w, "issues", func(p app.Page[Issue], add func(issueRow, ...any)) {
		add(issueRow{p.Value.Title, p.Edited.Member, p.Edited.Time}, p.Value.Status, app.Desc(p.Edited.Time))
	}, app.ViewOptions{Version: "1"}))
}

func firstScreen() app.Range { return app.Range{Prefix: app.Key{"open"}, Limit: 50} }

// fillTracker gives a device a workspace with so many pages of 2 kB and its view, and a second member.
func fillTracker(ctx context.Context, b *testing.B, dir string, pages int) {
	a := must(app.Open(ctx, filepath.Join(dir, "ann"), local()))
	defer a.Close()
	w, err := a.Workspace(ctx, "team")
	if err != nil {
		w = must(a.CreateWorkspace(ctx, "team"))
		bob := must(app.Open(ctx, filepath.Join(dir, "bob"), local()))
		must(bob.JoinWorkspace(ctx, must(w.Invite(ctx, app.Write)), "team"))
		check(bob.Close())
	}
	for i := len(must(w.Docs(ctx))); i < pages; i++ {
		status := []string{"open", "doing", "done"}[i%3]
		body := app.NewText(strings.Repeat(fmt.Sprintf("Line of issue %5d.\n", i), 100))
		addIssue(ctx, w, Issue{Title: fmt.Sprint("Issue number ", i), Status: status, Body: body}).Close()
	}

	began := time.Now()
	must(openIssues(w).Read(ctx, firstScreen()))
	b.Logf("%d pages: the view was current after %v", pages, time.Since(began).Round(time.Millisecond))
}

// liveHeap returns the megabytes that a garbage collection leaves.
func liveHeap() float64 {
	runtime.GC()
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return float64(sample[0].Value.Uint64()) / 1e6
}

func median(times []time.Duration) float64 {
	slices.Sort(times)
	return times[len(times)/2].Seconds() * 1e3
}

// BenchmarkView measures an issue tracker's first screen. Creating 20,000 pages takes minutes, so choose a size and a count:
//
//	go test ./crdt/app -run '^$' -bench 'View/pages=2000$' -benchtime 9x
func BenchmarkView(b *testing.B) {
	for _, pages := range []int{2000, 20_000} {
		b.Run(fmt.Sprint("pages=", pages), func(b *testing.B) {
			dir := filepath.Join(*trackerDir, fmt.Sprint(pages))
			if *trackerDir == "" {
				dir = b.TempDir()
			}
			fillTracker(b.Context(), b, dir, pages)
			b.Run("restart", func(b *testing.B) { benchmarkRestart(b, dir) })
			b.Run("watch", func(b *testing.B) { benchmarkWatch(b, dir) })
		})
	}
}

// benchmarkRestart reports the time to open the device and its workspace, that for the first 50 rows, and the heap then.
func benchmarkRestart(b *testing.B, dir string) {
	ctx := b.Context()
	var opens, reads []time.Duration
	var heap float64
	for b.Loop() {
		began := time.Now()
		a := must(app.Open(ctx, filepath.Join(dir, "ann"), local()))
		w := must(a.Workspace(ctx, "team"))
		opens = append(opens, time.Since(began))

		began = time.Now()
		view := openIssues(w)
		rows := must(view.Read(ctx, firstScreen())).Rows
		reads = append(reads, time.Since(began))
		if len(rows) != 50 {
			b.Fatalf("%d rows", len(rows))
		}
		heap = max(heap, liveHeap())
		runtime.KeepAlive(w)
		check(a.Close())
	}
	b.ReportMetric(median(opens), "open-ms")
	b.ReportMetric(median(reads), "rows-ms")
	b.ReportMetric(slices.Min(reads).Seconds()*1e3, "min-rows-ms")
	b.ReportMetric(heap, "heap-MB")
	b.ReportMetric(0, "ns/op")
}

// benchmarkWatch reports the time from the storing of another member's edit to the watcher's new result, and the heap of a
// device at rest. The edits come as archives, since that member would otherwise fetch all pages first.
func benchmarkWatch(b *testing.B, dir string) {
	ctx := b.Context()
	ann := device(b, filepath.Join(dir, "ann"))
	w := must(ann.Workspace(ctx, "team"))
	must(w.Pending(ctx)) // it ends with the start's survey of all pages
	view := openIssues(w)
	issues := must(view.Read(ctx, app.Range{Prefix: app.Key{"open"}, Reverse: true, Limit: 1000})).Rows
	next, stop := iter.Pull2(view.Watch(ctx, firstScreen()))
	defer stop()
	next()
	heap := liveHeap()
	ann.SetOnline(false)
	bob := device(b, filepath.Join(dir, "bob"))
	bob.SetOnline(false)

	var delays []time.Duration
	for i := 0; b.Loop(); i++ {
		id := issues[i%len(issues)].ID
		hers := must(app.LoadIn[Issue](ctx, w, id))
		carry(ctx, hers, bob)
		his := must(app.Load[Issue](ctx, bob, id))
		title := fmt.Sprint("Edited at ", time.Now())
		update(ctx, his, func(v *Issue) { v.Title = title })

		steps, ended := make(chan time.Time, 8), make(chan error, 1)
		following, unfollow := context.WithCancel(ctx)
		go func() { ended <- hers.Replica().Follow(following, func(replica.Step) { steps <- time.Now() }) }()
		<-steps
		go func() { carry(ctx, his, ann); unfollow() }()
		for result, err, _ := next(); must(result, err).Rows[0].Value.Title != title; {
			result, err, _ = next()
		}
		delays = append(delays, time.Since(<-steps))
		<-ended
		hers.Close()
		his.Close()
	}
	b.ReportMetric(heap, "heap-MB")
	b.ReportMetric(median(delays), "median-ms")
	b.ReportMetric(slices.Min(delays).Seconds()*1e3, "min-ms")
	b.ReportMetric(slices.Max(delays).Seconds()*1e3, "max-ms")
	b.ReportMetric(0, "ns/op")
}

func carry(ctx context.Context, d *app.Doc[Issue], to *app.App) {
	var archive bytes.Buffer
	check(d.Replica().Export(ctx, &archive))
	must(must(to.Node().Docs()).Import(ctx, &archive, ""))
}
