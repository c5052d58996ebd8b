package replica

import (
	"runtime"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
)

// guest is the function of an Update while it runs. It has the document to itself, and what it calls in its
// own goroutine must not wait for the document.
type guest struct {
	state *state
	asked chan chan string // for the goroutine in which it runs
	gone  chan struct{}    // closed when it has returned
}

// host lets the function of a caller edit. It does not wait for others, and ends with its caller's panic, or
// runtime.Goexit, too.
//
//go:noinline
func (d *Doc) host(s *state, tx *crdt.Tx, f func(*crdt.Tx) error) error {
	g := &guest{state: s, asked: make(chan chan string), gone: make(chan struct{})}
	go g.tell()
	d.guest.Store(g)
	defer func() {
		d.guest.Store(nil)
		close(g.gone)
	}()
	return f(tx)
}

// hostName is what a stack calls host.
const hostName = "crdt/replica.(*Doc).host"

// tell says in which goroutine the function runs, to who asks. That is in the traceback alone, where one of
// all that the function is called by would take longer than most edits; of a new goroutine it is a line.
func (g *guest) tell() {
	for {
		select {
		case <-g.gone:
			return
		case who := <-g.asked:
			_, parent, _ := strings.Cut(traceback(), " in goroutine ")
			who <- number(parent)
		}
	}
}

// visited is the guest of the document if the caller is part of it, or nil.
func (d *Doc) visited() *guest {
	g := d.guest.Load()
	if g == nil || !hosted() {
		return nil
	}
	who := make(chan string, 1)
	select {
	case g.asked <- who:
	case <-g.gone:
		return nil
	}
	if _, own, _ := strings.Cut(traceback(), "goroutine "); number(own) != <-who {
		return nil
	}
	return g
}

// hosted reports whether the caller is part of any guest.
func hosted() bool {
	for _, pc := range callers() {
		if f := runtime.FuncForPC(pc - 1); f != nil && strings.HasSuffix(f.Name(), hostName) {
			return true
		}
	}
	return false
}

// callers are the functions that have led here. Where they are very many, the last ones do.
func callers() []uintptr {
	pcs := make([]uintptr, 128)
	for {
		n := runtime.Callers(2, pcs)
		if n < len(pcs) || n >= 1<<16 {
			return pcs[:n]
		}
		pcs = make([]uintptr, 4*len(pcs))
	}
}

// traceback is how the runtime tells where a goroutine is: the first line begins with its number, the last
// one ends with that of its parent.
func traceback() string {
	b := make([]byte, 4<<10)
	return string(b[:runtime.Stack(b, false)])
}

// number is the one at the beginning of a text.
func number(text string) string {
	end := strings.IndexFunc(text, func(r rune) bool { return r < '0' || r > '9' })
	if end < 0 {
		return text
	}
	return text[:end]
}

// ofGuest tells, in a deferred function, whether the panic on its way is the caller's, of a guest or of a
// Reader or Writer, and not of the document below it.
func ofGuest() bool {
	frames := runtime.CallersFrames(callers())
	for panicking := false; ; {
		f, more := frames.Next()
		switch {
		case f.Function == "runtime.gopanic":
			panicking = true
		case panicking && (strings.HasSuffix(f.Function, hostName) || packageOf(f.Function) == "internal/base/ctxio"):
			return true
		case panicking && slices.Contains(below(), packageOf(f.Function)), !more:
			return false
		}
	}
}

// below are the packages that make a document.
func below() []string {
	return []string{"crdt", "crdt/causal", "crdt/commit", "crdt/internal/horizon", "crdt/pack", "crdt/rope", "crdt/sequence"}
}

// packageOf is the package of a function, within this module.
func packageOf(function string) string {
	dir := strings.LastIndexByte(function, '/') + 1
	name, _, _ := strings.Cut(function[dir:], ".")
	return strings.TrimPrefix(function[:dir]+name, "github.com/p2pnode/p2pnode/")
}
