package live

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/gofrs/flock"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// Another process releases a held version by a file beside the publisher's index. An empty file is the request. The
// publisher removes it after one attempt, or writes the failure into it.
const (
	releaseSuffix = ".release"
	lockSuffix    = ".lock"
	// answerPeriod is how often the other process looks for the answer.
	answerPeriod = 100 * time.Millisecond
)

// checkLoss refuses a version that has less than half of the files of the last one.
func (p *Publisher) checkLoss(next *scan.Node) error {
	loss := next.Loss(p.last)
	if loss <= 0 || p.o.Watch.AllowDeletes || 2*loss <= p.last.Weight() {
		return nil
	}
	return &control.Error{Code: control.CodeAuth,
		Message: fmt.Sprintf("share %s: the new version would delete %d of %d files", p.o.Add.Share.Live, next.Dropped(p.last), p.last.Files()),
		Hint:    "check that its disk is mounted; to publish the deletions, run share --live --allow-deletes on the folder, even while it is being published"}
}

func (p *Publisher) isReleaseAsked() bool {
	info, err := os.Stat(p.indexFile + releaseSuffix)
	return err == nil && info.Size() == 0
}

// publishOrRelease accepts deletions if another process has asked for that.
func (p *Publisher) publishOrRelease(ctx context.Context) (Published, error) {
	request := p.indexFile + releaseSuffix
	if !p.isReleaseAsked() {
		return p.publishNoticed(ctx)
	}
	p.o.Watch.AllowDeletes = true
	v, err := p.Publish(ctx)
	p.o.Watch.AllowDeletes = false
	if err == nil || outfile.Write(request, []byte(err.Error()), outfile.Options{Mode: 0o600, FolderOwner: true}) != nil {
		_ = outfile.Remove(request) // the other process may have given up
	}
	return v, err
}

// Release asks the running publisher of a folder to publish it as it is now, however many files it has lost, and waits
// for the answer.
func Release(ctx context.Context, o PublishOptions) error {
	if err := checkSameExclusions(ctx, o); err != nil {
		return err
	}

	request := indexFileOf(o) + releaseSuffix
	lock := flock.New(indexFileOf(o) + lockSuffix)
	defer lock.Close()
	if err := outfile.Write(request, nil, outfile.Options{Mode: 0o600, FolderOwner: true}); err != nil {
		return err
	}
	defer outfile.Remove(request)

	// The publisher holds the lock while it runs. Try the lock before reading the answer, so that an answer written
	// just before its exit is not missed.
	for backoff.Sleep(ctx, answerPeriod) {
		ended, _ := lock.TryLock()
		answer, err := os.ReadFile(request)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case len(answer) > 0:
			return errors.New(string(answer))
		case ended:
			return fmt.Errorf("share %s: its publisher has ended meanwhile; repeat the command", o.Add.Share.Live)
		}
	}
	return context.Cause(ctx)
}

// checkSameExclusions refuses exclusions that the running publisher does not apply.
func checkSameExclusions(ctx context.Context, o PublishOptions) error {
	text, err := o.Client.Exclusions(ctx, o.Add.Share.Live)
	if err != nil {
		return err
	}
	standing, err := ignore.ParseStanding(text)
	if err != nil {
		return err
	}
	standing.Extend(o.Watch.Ignore)
	if o.ResetExcludes || standing.Text() != text {
		return fmt.Errorf("share %s: %w, with other exclusions; stop that one first", o.Add.Share.Live, ErrRunning)
	}
	return nil
}
