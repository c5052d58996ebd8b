package live

import (
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// hotSource has a large log whose third version has cooled down. A stream of it stalls until resume is called.
type hotSource struct {
	*source
	resume func()
}

func largeText(end string) string { return strings.Repeat("x", 2*costMin) + end }

func newHotSource(t *testing.T, inPlace bool) hotSource {
	s := newSource(t, "d/log", "d/notes", "a", "b")
	s.o.Add.InPlace = inPlace
	s.o.Watch.Ignore.Git = true
	s.wantVersion(counts{files: 4, hashed: 4})
	s.write("d/log", largeText("1"))
	s.wantVersion(counts{files: 4, hashed: 1})

	stalled, resumed := make(chan struct{}, 1), make(chan struct{})
	s.o.Watch.OnRead = func(size int) {
		if size > 1000 {
			notify.Send(stalled)
			notify.Wait(t.Context(), resumed)
		}
	}

	s.cooling["d/log"].doublings = 20 // however slow the machine is
	s.write("d/log", largeText("2"))
	s.attemptUntil("the pause", func() bool { return s.cooling.hasPostponed("d/log") })
	s.cooling["d/log"].added = time.Time{}
	s.attemptUntil("the reading", func() bool { return len(s.readings) > 0 })
	if !inPlace {
		<-stalled
	}
	return hotSource{s, sync.OnceFunc(func() { close(resumed) })}
}

func (s *source) attemptUntil(what string, holds func() bool) {
	s.t.Helper()
	testbed.Await(s.t, patience, what, func() bool { must.Get(s.attempt(s.t.Context())); return holds() })
}

// endReading lets the read go on, and makes the attempt that follows it.
func (s hotSource) endReading() {
	s.resume()
	<-s.readings["d/log"].ready
	must.Get(s.attempt(s.t.Context()))
}

func TestVersionsOvertakeTheReadOfALargeFile(t *testing.T) {
	s := newHotSource(t, false)
	before := s.last.At("d/notes")
	s.write("d/notes", "new")
	must.Do(os.Remove(s.path("a")))
	s.attemptUntil("the small files", func() bool { return s.last.At("d/notes") != before && s.last.At("a") == nil })
	s.wantFiles("d/notes=new d/log=" + largeText("1"))

	s.endReading()
	s.wantFiles("a= b=b d/notes=new d/log=" + largeText("2"))
	s.wantNoVersion()
}

func TestALargeFileInPlaceIsReadAside(t *testing.T) {
	s := newHotSource(t, true)
	s.endReading()
	s.wantFiles("d/notes=d/notes d/log=" + largeText("2"))
	s.wantNoVersion()
}

func TestAReadingIsDroppedWithItsFile(t *testing.T) {
	for name, drop := range map[string]func(*source){
		"deleted":  func(s *source) { must.Do(os.RemoveAll(s.path("d"))) },
		"excluded": func(s *source) { s.write(".gitignore", "log") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newHotSource(t, false)
			drop(s.source)
			s.attemptUntil("a version without the file", func() bool { return s.last.At("d/log") == nil })
			s.endReading()
			s.wantFiles("a=a d/log=")
		})
	}
}

func TestAFileThatIsRewrittenDuringItsReadingCoolsDownAgain(t *testing.T) {
	s := newHotSource(t, false)
	s.write("d/log", "short")
	s.endReading()
	s.wantFiles("d/log=" + largeText("1"))
	if s.cooling["d/log"].added.IsZero() {
		t.Error("no pause has begun")
	}
}
