// Package download runs the download of a get: it chooses between a stream and assembly in place, and keeps track of
// unfinished stages and of temporary repos. Package extract writes the files.
package download

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// errTwoCopies ends a stream whose content does not fit into both the repo and the target.
var errTwoCopies = errors.New("no space for two copies")

// errLargeFile ends the stream of a file that is better assembled.
var errLargeFile = errors.New("a large file")

// largeFileMin is the size in bytes from which the node writes a file itself. That saves the copies through the control
// socket and lets the file system clone, but wastes the stream's first blocks.
const largeFileMin = 256 << 20

// Request is a download to a path.
type Request struct {
	Client *control.Client
	Ref    control.Ref
	Out    string
	Name   string // of the content, for an Out that is a folder

	UserRepo  string // may be ""
	Repo      string // the repo that receives the blocks
	Temporary bool   // Repo was made for this download
	Sender    string // the issuer of the ticket
	Named     bool   // the user has chosen Out
	Foreign   bool   // the sender has chosen Out
	Began     time.Time

	Symlinks, InPlace, DryRun, NoReplace, SeedExisting bool // the flags of get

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
	End()
}

// receipt is one download to a path. Its files come as a stream from the repo, or are assembled by the node.
type receipt struct {
	client *control.Client
	ref    control.Ref
	repo   string
	out    string
	o      extract.Options
	meter  Progress
	cause  error // why it was not assembled; or nil
}

// Receive runs a download, or resumes an earlier one.
func Receive(ctx context.Context, q Request) (extract.Result, error) {
	ref, out := q.Ref.Ref, q.Out
	r := &receipt{client: q.Client, ref: q.Ref, repo: q.Repo, out: out}
	history := historyOf(q)
	r.o = extract.Options{Name: q.Name, Symlinks: q.Symlinks, DryRun: q.DryRun, Spare: q.Repo, History: history.load(), SeedExisting: q.SeedExisting,
		Record: extract.Record{Ref: ref, Cid: ref, Sender: q.Sender, Named: q.Named, InPlace: q.InPlace || q.Temporary, Began: q.Began}}

	// Look for earlier attempts, which decide whether this one resumes and how it treats existing files.
	earlier := AllStages(q.UserRepo)
	former, began := formerRecord(q.Repo, ref, out)
	if former != "" {
		r.o.Began = began
	} else if q.Foreign {
		if err := checkGiven(out, r.o.Record); err != nil {
			return extract.Result{}, err
		}
	}

	// Repeating a command in another folder is no consent to replace files there.
	elsewhere := func(s Stage) bool { return s.Ref == ref && !s.Named && !r.o.Named && !s.isAt(out) }
	if q.NoReplace {
		r.o.Existing = extract.Skip
	} else if q.Foreign || slices.ContainsFunc(earlier, elsewhere) {
		r.o.Existing = extract.KeepBoth
	}

	// Download. As soon as the stage exists, the repo gets a link to it.
	link := Stage{repo: q.Repo}
	r.o.Staging = func(path string) {
		link.Record, link.Path = r.o.Record, path
		link.save()
		_ = outfile.Remove(former) // the journal replaces it
	}
	r.meter = q.StartMeter()
	done, err := r.run(ctx, slices.ContainsFunc(earlier, func(s Stage) bool { return s.isAt(out) }))
	r.meter.End()

	if done.Files > 0 && !q.DryRun {
		history.save(r.o.History)
	}
	if r.cause != nil && q.InPlace {
		q.Note("%s; the download went through the repo", r.cause)
	}

	// Clean up. This download may have continued the stage of an earlier one, with another repo or reference.
	isOurs := func(s Stage) bool { return s.Path == link.Path }
	if e := control.Explain(err); e != nil && e.Code == control.CodeCorrupt && e.Hint == "" && !slices.ContainsFunc(earlier, isOurs) {
		_ = extract.RemoveStage(link.Path) // malformed content has no remedy, so there is nothing to resume
	}
	for _, s := range earlier {
		if isOurs(s) && s.repo != link.repo {
			s.forget()
			s.DropRepo()
		}
		if isOurs(s) && s.Ref != ref {
			q.Note("this download has taken over the unfinished one of %s", s.Ref)
			_, _ = q.Client.RemoveDownload(ctx, s.Cid) // else it expires
		}
	}

	// Tell the user of the stages that remain.
	for _, path := range done.Stages {
		q.Note("%s belongs to another unfinished download; see p2pnode downloads ls", path)
	}
	if _, gone := os.Lstat(link.Path); gone == nil {
		q.Note("the received data is in %s; repeat the command to resume, or delete that folder", link.Path)
	} else if link.Path != "" {
		link.forget()
	}
	return done, err
}

// run chooses between a stream and assembly. It tries a stream first where it can, since the plan for an assembly takes
// longer than the start of a stream.
func (r *receipt) run(ctx context.Context, resumes bool) (extract.Result, error) {
	// A stream gives way to assembly if the content does not fit twice, is a large file, or is a folder with blocks
	// that no peer has.
	if !r.o.InPlace && !r.o.DryRun && !resumes && !extract.HasOlder(r.out) {
		done, err := r.stream(ctx, r.checkStream)
		r.o.InPlace = err == errTwoCopies
		lacksFiles := err != nil && control.Explain(err).Reason == assemble.ReasonLost && done.IsFolder
		if err != errTwoCopies && err != errLargeFile && !lacksFiles {
			return done, err
		}
	}

	// If the content cannot be assembled, stream it without those checks.
	done, err := r.assemble(ctx)
	if !errors.Is(err, assemble.ErrUnsuitable) {
		return done, err
	}
	r.cause = err
	r.o.InPlace = false
	r.meter.Show(0, 0)
	return r.stream(ctx, func(*control.Tree) error { return nil })
}

// checkStream returns the reason to assemble a tree instead, or nil.
func (r *receipt) checkStream(tree *control.Tree) error {
	switch {
	case !r.fitsTwice(tree.Total()):
		return errTwoCopies
	case tree.Data.Size >= largeFileMin:
		return errLargeFile
	}
	return nil
}

// stream writes the content from the repo, unless check refuses it.
func (r *receipt) stream(ctx context.Context, check func(*control.Tree) error) (extract.Result, error) {
	return Stream(ctx, r.client, r.ref, r.meter, func(tree *control.Tree) (extract.Result, error) {
		if err := check(tree); err != nil {
			return extract.Result{}, err
		}
		r.o.Progress = r.meter
		r.o.Cid = cmp.Or(tree.Cid(), r.o.Cid)
		return extract.To(r.out, tree, r.o)
	})
}

func (r *receipt) fitsTwice(size int64) bool {
	if c, err := config.Load(r.repo); err == nil && c.StorageBytes() > 0 && size > c.StorageBytes() {
		return false
	}
	return extract.FitsTwice(r.repo, r.out, size)
}

// assemble has the node write the files, in place if that is wanted or needed.
func (r *receipt) assemble(ctx context.Context) (done extract.Result, err error) {
	id, unwatch := r.meter.Watch(ctx)
	defer unwatch()
	err = assemble.Of(r.client)(ctx, r.ref, id, extract.HasOlder(r.out), r.meter.Show, func(node assemble.Node) error {
		round, err := node.Plan(ctx)
		if err != nil {
			return err
		}
		r.o.Cid = round.Cid.String()
		r.o.InPlace = r.o.InPlace || !r.fitsTwice(round.Size)
		done, err = extract.Assemble(ctx, r.out, node, round, r.o)
		return err
	})
	if err == nil {
		r.meter.Show(done.Bytes, done.Bytes)
	}
	return done, err
}

// Stream starts a download, whose progress m shows, and passes it to write.
func Stream(ctx context.Context, c *control.Client, ref control.Ref, m Progress, write func(*control.Tree) (extract.Result, error)) (extract.Result, error) {
	id, unwatch := m.Watch(ctx)
	defer unwatch()
	tree, err := c.Get(ctx, ref, id)
	if err != nil {
		return extract.Result{}, err
	}
	defer tree.Close()
	m.Expect(max(0, tree.Data.Size))
	return write(tree)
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
