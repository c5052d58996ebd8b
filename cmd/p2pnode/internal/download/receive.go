// Package download runs one get. Read receive.go first, which prepares a download and cleans up after it, and then
// strategy.go, which asks the node for a tar or for a job. Package extract writes the files.
//
// The rest is state that outlasts a command: links from a repo to unfinished stages (stage.go), the histories of
// destinations (history.go), by which seed.go finds the last release, and the repos of users who have none (temprepo.go).
//
// Invariant: a get resumes from its stage alone, and a lost link or history destroys no file.
package download

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// Request is a download to a path.
type Request struct {
	// Options reach package extract as they are, except for Cid, History, Progress, Spare and Staging, which
	// Receive sets. Without Seeds it looks for some. InPlace is a wish, which the strategy may overrule.
	extract.Options
	Timeout time.Duration // see control.Ref

	Client  *control.Client
	Out     string
	Foreign bool // the sender has chosen Out

	UserRepo  string // may be ""
	Repo      string // the repo that receives the blocks
	Temporary bool   // Repo was made for this download

	StartMeter func() Progress
	Note       func(format string, args ...any) // informs the user
}

// Progress displays a download. It counts the bytes that are written to it.
type Progress interface {
	io.Writer
	// Show replaces the counts, in bytes. A total of 0 is unknown.
	Show(done, total int64)
	// Expect sets the total, unless that is known.
	Expect(total int64)
	// Watch displays the peers of the fetch that is given id.
	Watch(ctx context.Context) (id string, stop func())
	// Report displays a report of the node, for a fetch that cannot be watched.
	Report(control.Progress)
	End()
}

// Result describes a download.
type Result struct {
	extract.Result
	Cid     string `json:"cid"`
	Fetched int64  `json:"fetched"` // bytes of the fetched blocks, however little of them has travelled
}

// A download is a running Request.
type download struct {
	Request
	earlier   []Stage // the unfinished downloads of all repos, when this one began
	meter     Progress
	histories map[string]*extract.History // those that it has read, by absolute path

	root       string // the content's CID once the daemon has told it; until then its reference
	fetched    int64  // bytes
	link       Stage  // to this download's stage; it has no Path until that exists
	unsuitable error  // why it has fallen back from a job to a tar; or nil
}

// Receive runs a download, or resumes an earlier one.
func Receive(ctx context.Context, q Request) (Result, error) {
	q.Spare = q.Repo

	// Earlier attempts decide whether this one resumes.
	earlier := AllStages(q.UserRepo)
	if q.Foreign {
		if err := checkGiven(q.Out, q.Record); err != nil {
			return Result{}, err
		}
	}

	d := &download{Request: q, earlier: earlier, meter: q.StartMeter(), root: q.Ref, link: Stage{repo: q.Repo}}
	d.histories = make(map[string]*extract.History)
	if d.DryRun {
		d.Seeds = nil // it fetches no leaf
	} else if len(d.Seeds) == 0 {
		d.Seeds = d.findSeeds()
	}
	done, err := d.run(ctx)
	d.meter.End()

	if (err == nil || done.Files > 0) && !q.DryRun {
		d.saveHistories()
	}
	if d.unsuitable != nil && q.InPlace {
		q.Note("%s; the download went through the repo", d.unsuitable)
	}
	d.cleanUp(ctx, err)
	d.noteStages(done)
	return Result{done, d.root, d.fetched}, err
}

// checkGiven refuses a name that a ticket's issuer has chosen, if it is hidden or exists. An existing folder is
// accepted if it holds an unfinished download of that content, or one from the same sender that created the folder.
func checkGiven(name string, r extract.Record) error {
	_, err := os.Lstat(name)
	resumes := slices.ContainsFunc(extract.StagesIn(name), func(d extract.Unfinished) bool {
		return d.Ref == r.Ref || (d.Made && d.Sender == r.Sender)
	})
	what := ""
	switch {
	case strings.HasPrefix(filepath.Base(name), "."):
		what = "the sender chose a hidden name"
	case err == nil && !resumes:
		what = "the destination already exists"
	default:
		return nil
	}
	return &control.Error{Code: control.CodeUsage, Message: "get " + terminal.Line(name) + ": " + what,
		Hint: "choose a destination with -o, which replaces an existing file or merges into an existing folder"}
}

// linkStage gives the repo a link to the stage, as soon as that exists.
func (d *download) linkStage(r extract.Record, path string) {
	d.link.Record = r
	d.link.Path = path
	d.link.save()
}

// cleanUp removes a stage that cannot be resumed, and the traces of an earlier download whose stage this one has
// continued with another repo or reference.
func (d *download) cleanUp(ctx context.Context, failure error) {
	isOurs := func(s Stage) bool { return s.Path == d.link.Path }
	e := control.Explain(failure)
	isMalformed := e != nil && e.Code == control.CodeCorrupt && e.Hint == "" // it has no remedy
	if isMalformed && !slices.ContainsFunc(d.earlier, isOurs) {
		_ = extract.RemoveStage(d.link.Path) // noteStages reports one that stays
	}

	for _, s := range d.earlier {
		if isOurs(s) && s.repo != d.link.repo {
			s.forget()
			s.DropRepo()
		}
		if isOurs(s) && s.Ref != d.Ref {
			d.Note("this download has taken over the unfinished one of %s", s.Ref)
			_, _ = d.Client.RemoveDownload(ctx, s.Cid) // else it expires
		}
	}
}

// noteStages tells the user of the stages that remain, and drops the link to this download's if that is gone.
func (d *download) noteStages(done extract.Result) {
	for _, path := range done.Stages {
		d.Note("%s belongs to another unfinished download; see p2pnode downloads ls", path)
	}
	if _, gone := os.Lstat(d.link.Path); gone == nil {
		d.Note("the finished blocks are in %s; repeat the command to resume, or delete that folder", d.link.Path)
	} else if d.link.Path != "" {
		d.link.forget()
	}
}
