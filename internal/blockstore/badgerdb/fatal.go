package badgerdb

import (
	"errors"
	"io"
	"log"
	"os"
	"runtime"
	"strings"
	"sync"

	"github.com/dgraph-io/badger/v4"
)

// openFiles is how many descriptors badger.Open holds at once, besides one for each table: its lock, manifest, key
// registry, logs and the file DISCARD.
const openFiles = 8

// openBadger is badger.Open, which never ends the process.
//
// If badger cannot open or map its file DISCARD, it calls log.Fatal, and offers no other hook. So for the time of the call,
// the standard logger's output passes through AbortOpen. That abandons a half-open database with its goroutines, so the
// usual cause, a lack of descriptors, is ruled out first.
func openBadger(o badger.Options) (*badger.DB, error) {
	if err := checkDescriptors(openFiles); err != nil {
		return nil, err
	}
	fatalGuard.enter()
	defer fatalGuard.leave()
	return badger.Open(o)
}

func checkDescriptors(count int) error {
	for range count {
		f, err := os.Open(os.DevNull)
		if errors.Is(err, os.ErrNotExist) {
			return nil // as in a bare chroot
		}
		if err != nil {
			return err
		}
		defer f.Close()
	}
	return nil
}

// fatalGuard is global, as the standard logger is.
var fatalGuard guard

// A guard stands before the standard logger's output while databases are being opened.
type guard struct {
	mu      sync.Mutex // guards the following
	opening int
	output  *guardedOutput
}

func (g *guard) enter() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.opening++
	if log.Writer() != io.Writer(g.output) {
		g.output = &guardedOutput{log.Writer()}
		log.SetOutput(g.output)
	}
}

// leave restores the output after the last database, unless the program has set another meanwhile.
func (g *guard) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.opening--
	if g.opening == 0 && log.Writer() == io.Writer(g.output) {
		log.SetOutput(g.output.rest)
	}
}

type guardedOutput struct{ rest io.Writer }

func (o *guardedOutput) Write(message []byte) (int, error) {
	AbortOpen(message)
	return o.rest.Write(message)
}

// AbortOpen makes a call of Open fail with a message of log.Fatal, and then does not return. It ignores all other messages.
// Open installs it in the standard logger by itself.
func AbortOpen(message []byte) {
	callers := make([]uintptr, 32) // badger's lie within ten frames of the logger's output
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	fatal := false
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		fatal = fatal || f.Function == "log.Fatalf"
		if fatal && strings.HasSuffix(f.Function, "/badgerdb.open") {
			panic(errors.New(strings.Join(strings.Fields(string(message)), " ")))
		}
	}
}
