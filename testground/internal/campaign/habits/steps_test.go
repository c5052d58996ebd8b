//go:build campaign && linux

package habits

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const (
	// stepCount is the length of a sequence, after the repo is made.
	stepCount = 8
	// reposMax bounds the repos of a world, so that copies often meet older and newer ones.
	reposMax = 2
	// exitLocked is the exit code for a repo or folder that another uses.
	exitLocked = 11
)

// A step is a habit. It returns false if it does not fit the repo.
type step struct {
	name   string
	weight int
	take   func(*world, *repo) bool
}

func steps() []step {
	return []step{
		{"work", 60, (*world).work},
		{"start", 25, (*world).start},
		{"stop", 20, (*world).stop},
		{"kill", 30, (*world).kill},
		{"copy", 70, (*world).copy},
		{"roll back to a backup", 15, (*world).rollBack},
		{"link or mount", 12, (*world).moveFolder},
		{"second process", 40, (*world).runTwice},
		{"work as root", 8, (*world).workAsRoot},
		{"fill the disk", 8, (*world).cleanFullDisk},
		{"save a large text on a nearly full disk", 1, (*world).saveLargeText},
	}
}

// play makes a repo with any release, and takes the steps.
func (w *world) play() {
	first := &repo{dir: w.newPath(w.disk, "repo")}
	w.repos = []*repo{first}
	maker := pick(w, w.releases...).byUser()
	w.tell("%s makes %s", maker.name, first.dir)
	w.act(first, maker, func() error {
		_, err := w.run(maker, first.dir, "", maker.createPublic("notes")...)
		return errors.Join(err, w.add(first, maker))
	})

	for taken := 0; taken < stepCount && len(w.repos) > 0; {
		s := w.drawStep()
		if !s.take(w, pick(w, w.repos...)) {
			continue
		}
		taken++
		w.tally.add("step: " + s.name)
		w.verifyAll()
	}

	for _, r := range slices.Clone(w.repos) {
		w.stop(r)
	}
	w.verifyAll()
}

func (w *world) verifyAll() {
	for _, r := range slices.Clone(w.repos) {
		w.verify(r)
	}
}

func (w *world) drawStep() step {
	var lots []step
	for _, s := range steps() {
		lots = append(lots, slices.Repeat([]step{s}, s.weight)...)
	}
	return pick(w, lots...)
}

// drawRelease returns the release of a repo's daemon, or else any. Operators mostly stay with theirs.
func (w *world) drawRelease(r *repo) release {
	if r.daemon != nil {
		return r.runs
	}
	return pick(w, append(slices.Clone(w.releases), r.writer)...)
}

// act lets a release open a repo.
func (w *world) act(r *repo, a actor, do func() error) {
	w.Helper()
	must.Succeed(w.T, do())
	if _, err := os.Stat(filepath.Join(r.dir, "backup.json")); err == nil {
		return // it is a backup still, so it was only read
	}
	r.writer, r.claimed, r.ambiguous = a.release, true, false
}

func (w *world) add(r *repo, a actor) error {
	pin, err := w.run(a, r.dir, fmt.Sprint("content ", w.next()), "add", "-q", "-")
	if err == nil {
		r.want = r.want.with(pin)
	}
	return err
}

func (w *world) edit(r *repo, a actor) error {
	title := fmt.Sprint("title-", w.next())
	_, err := w.run(a, r.dir, "", "doc", "set", "notes", "/title", title)
	if err == nil {
		r.want.title = title
	}
	return err
}

// unpin removes a pin, if there is one, and collects garbage.
func (w *world) unpin(r *repo, a actor) error {
	if len(r.want.pins) > 0 {
		pin := pick(w, r.want.pins...)
		if _, err := w.run(a, r.dir, "", "pin", "rm", pin); err != nil {
			return err
		}
		r.want = r.want.without(pin)
	}
	_, err := w.run(a, r.dir, "", "gc")
	return err
}

func (w *world) work(r *repo) bool {
	w.workAs(r, w.drawRelease(r).byUser())
	return true
}

func (w *world) workAs(r *repo, a actor) {
	type job struct {
		name string
		do   func(*repo, actor) error
	}
	adds, edits := job{"adds to", w.add}, job{"edits", w.edit}
	j := pick(w, adds, adds, adds, edits, edits, job{"unpins in", w.unpin})
	w.tell("%s, as user %d, %s %s", a.name, a.uid, j.name, r.dir)
	w.act(r, a, func() error { return j.do(r, a) })
}

func (w *world) workAsRoot(r *repo) bool {
	if r.daemon != nil {
		return false
	}
	w.workAs(r, actor{w.current(), 0})
	w.walk(r.dir, func(path string, info fs.FileInfo) {
		if info.Sys().(*syscall.Stat_t).Uid != user {
			w.Fatalf("root keeps %s", path)
		}
	})
	return true
}

// start starts a daemon, and gives it work.
func (w *world) start(r *repo) bool {
	if r.daemon != nil {
		return false
	}
	a := w.drawRelease(r).byUser()
	w.tell("%s starts a daemon on %s", a.name, r.dir)
	w.act(r, a, func() (err error) {
		r.runs = a.release
		r.daemon, err = w.machine(a.byUser(), r.dir).StartDaemon()
		return err
	})
	w.workAs(r, a)
	return true
}

func (w *world) stop(r *repo) bool { return w.endDaemon(r, syscall.SIGTERM) }
func (w *world) kill(r *repo) bool { return w.endDaemon(r, syscall.SIGKILL) }

func (w *world) endDaemon(r *repo, signal syscall.Signal) bool {
	if r.daemon == nil {
		return false
	}
	w.tell("the daemon of %s is %v", r.dir, signal)
	r.endDaemon(signal)
	return true
}

// copy copies a repo into an empty folder, or over another repo.
func (w *world) copy(from *repo) bool {
	others := slices.DeleteFunc(slices.Clone(w.repos), func(r *repo) bool { return r == from })
	if len(w.repos) < reposMax {
		to := &repo{dir: w.newPath(w.disk, "repo")}
		w.repos = append(w.repos, to)
		w.copyOver(from, to)
		return true
	}

	to := pick(w, others...)
	if to.daemon != nil {
		return false
	}
	w.copyOver(from, to)
	return true
}

// copyOver copies with one of the usual programs, none of which deletes. Each follows links.
func (w *world) copyOver(from, to *repo) {
	// The steps follow each other within a second, which rsync would take for no change.
	const rsync = `rsync -aLS --modify-window=-1 "$1"/ "$2"/`
	const tar = `mkdir -p "$2" && tar -C "$1" -chS . | tar -C "$2" -x --keep-directory-symlink`
	script := pick(w, `rm -f "$2"/api.sock && cp -aL "$1"/. "$2"`, rsync, tar)
	if len(to.outside) > 0 {
		script = tar // the others cannot write through a link
	}
	w.tell("%s", strings.NewReplacer(`"$1"`, from.dir, `"$2"`, to.dir).Replace(script))

	err := w.shell(script, from.dir, to.dir)
	if err != nil && from.daemon != nil {
		w.tell("that fails, since the daemon has changed a file")
		w.drop(to)
		return
	}
	must.Succeed(w.T, err)

	*to = repo{dir: to.dir, outside: to.outside, want: from.want, writer: from.writer, ambiguous: from.ambiguous || from.daemon != nil}
}

// rollBack takes a backup, works on, and copies the backup over the repo.
func (w *world) rollBack(r *repo) bool {
	a := w.drawRelease(r).byUser()
	backup := &repo{dir: w.newPath(w.disk, "backup"), writer: a.release}
	w.tell("%s backs %s up to %s", a.name, r.dir, backup.dir)
	w.act(r, a, func() error {
		_, err := w.run(a, r.dir, "", "backup", backup.dir)
		return err
	})
	backup.want, backup.ambiguous = r.want, r.ambiguous

	w.stop(r)
	w.workAs(r, w.drawRelease(r).byUser())
	w.copyOver(backup, r)
	must.Succeed(w.T, os.RemoveAll(backup.dir))
	return true
}

// moveFolder moves a folder of a repo elsewhere, and links or mounts it in its place.
func (w *world) moveFolder(r *repo) bool {
	name := pick(w, "state", "state", "state", "blocks", "blocks/segments", "blocks/index")
	path := filepath.Join(r.dir, name)
	if _, err := os.Stat(path); err != nil || r.daemon != nil || len(r.outside) > 0 {
		return false
	}

	script := pick(w, `mv "$1" "$2" && ln -s "$2" "$1"`, `mv "$1" "$2" && mkdir "$1" && mount --bind "$2" "$1"`)
	elsewhere := w.newPath(w.disk, "elsewhere")
	w.tell("%s", strings.NewReplacer(`"$1"`, path, `"$2"`, elsewhere).Replace(script))
	must.Succeed(w.T, w.shell(script, path, elsewhere))
	r.outside, r.claimed = []string{name}, false
	return true
}

// runTwice uses a copy of a repo that leads to the same folder, as cp -a makes it of a link. It must be refused, and the
// checks then find the original unharmed.
func (w *world) runTwice(r *repo) bool {
	if len(r.outside) == 0 {
		return false
	}
	name := r.outside[0]
	_, notLink := os.Readlink(filepath.Join(r.dir, name))
	isClaimed := r.claimed && notLink == nil
	if r.daemon == nil && !isClaimed {
		return w.start(r) // nothing could tell the copy of a stopped repo from the original
	}

	second := w.newPath(w.disk, "second")
	script := `cp -a "$1" "$2" && rm -f "$2"/api.sock`
	if notLink != nil {
		script += ` && mount --bind "$1/$3" "$2/$3"`
	}
	if w.shell(script, r.dir, second, name) != nil {
		return false // the daemon has changed a file
	}
	defer func() {
		must.Succeed(w.T, w.shell(`! mountpoint -q "$1/$2" || test -L "$1/$2" || umount "$1/$2"; rm -rf "$1"`, second, name))
	}()

	a := w.current().byUser()
	w.tell("%s adds to %s, which shares %s with %s", a.name, second, name, r.dir)
	_, err := w.run(a, second, "a second process", "add", "-q", "-")
	if process.Code(err) != exitLocked {
		w.Fatalf("the second process ends with %v, want exit code %d", err, exitLocked)
	}
	if r.daemon != nil {
		w.work(r)
	}
	return true
}

// cleanFullDisk removes a pin and a document while no byte is free.
func (w *world) cleanFullDisk(r *repo) bool {
	if r.daemon != nil && r.runs != w.current() {
		return false
	}
	writer := w.drawRelease(r).byUser()
	draft := fmt.Sprint("draft", w.next())
	w.tell("%s makes a document in %s", writer.name, r.dir)
	w.act(r, writer, func() error {
		_, err := w.run(writer, r.dir, "", writer.createPublic(draft)...)
		return err
	})
	w.clean(r, draft)
	return true
}

// clean lets this code remove a pin and a document on a full disk, and write again afterwards.
func (w *world) clean(r *repo, doc string) {
	// A copy makes the ballast a sparse file until a command reserves it again. Without it no byte can be freed.
	if r.daemon == nil && isHollow(filepath.Join(r.dir, "blocks", "ballast")) {
		w.workAs(r, w.current().byUser())
	}

	a := w.current().byUser()
	w.tell("the disk is full; %s unpins in %s, and forgets %s", a.name, r.dir, doc)
	empty := w.fillDisk(0)
	w.act(r, a, func() error {
		if err := w.unpin(r, a); err != nil {
			return err
		}
		if _, err := w.run(a, r.dir, "", "doc", "forget", doc); err != nil {
			return err
		}
		empty()
		return w.add(r, a)
	})
	empty()
}

// saveLargeText saves a text for which the disk has room once, but not twice. The edit may fail, and the repo must be cleanable.
func (w *world) saveLargeText(r *repo) bool {
	if r.daemon != nil || r.ambiguous {
		return false
	}
	writer := w.drawRelease(r)
	text := make([]byte, 16<<20)
	for i := range text {
		text[i] = byte(w.rnd.Uint32())
	}
	edit := fmt.Sprintf(`[{"action":"set","path":["text"],"value":{"$text":%q}}]`, base64.StdEncoding.EncodeToString(text))

	book := fmt.Sprint("book", w.next())
	w.tell("%s saves a large text in %s", writer.name, r.dir)
	w.act(r, writer.byUser(), func() error {
		if _, err := w.run(writer.byUser(), r.dir, "", writer.createPublic(book)...); err != nil {
			return err
		}
		empty := w.fillDisk(int64(10+w.rnd.IntN(40)) << 20)
		defer empty()
		_, err := w.run(writer.byUser(), r.dir, edit, "doc", "apply", book)
		w.tell("the edit ends with %v", err)
		return w.unpin(r, writer.byUser())
	})
	w.clean(r, book)
	return true
}

func isHollow(path string) bool {
	info, err := os.Stat(path)
	return err != nil || info.Sys().(*syscall.Stat_t).Blocks == 0
}
