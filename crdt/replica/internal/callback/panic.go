package callback

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
)

// Panic is a recovered panic.
type Panic struct {
	value any
	stack []byte
}

func (c *Panic) Error() string { return fmt.Sprintf("panic: %v", c.value) }

// Stack returns the stack trace, or "" for nil.
func (c *Panic) Stack() string {
	if c == nil {
		return ""
	}
	return string(c.stack)
}

// Recover calls f and returns its panic, if any. It does not recover a panic of the user's own code.
func Recover(f func() error) (c *Panic, err error) {
	returned := false
	defer func() {
		if returned || isUserPanic() {
			return
		}
		if p := recover(); p != nil {
			c = &Panic{p, debug.Stack()}
		}
	}()
	err = f()
	returned = true
	return nil, err
}

// isUserPanic reports, in a deferred function, whether the current panic comes from a callback or from the user's Reader or
// Writer. The innermost frame of a known package decides.
func isUserPanic() bool {
	frames := runtime.CallersFrames(callers())
	for panicking := false; ; {
		f, more := frames.Next()
		switch {
		case f.Function == "runtime.gopanic":
			panicking = true
		case panicking && (strings.HasSuffix(f.Function, runName) || packageOf(f.Function) == "internal/base/ctxio"):
			return true
		case panicking && slices.Contains(documentPackages(), packageOf(f.Function)), !more:
			return false
		}
	}
}

// documentPackages lists the packages that implement a document's state.
func documentPackages() []string {
	return []string{"crdt", "crdt/internal/causal", "crdt/commit", "crdt/internal/horizon", "internal/crdt/pack", "crdt/internal/rope", "crdt/internal/sequence"}
}

// packageOf returns the path of a function's package, relative to this module.
func packageOf(function string) string {
	dir := strings.LastIndexByte(function, '/') + 1
	name, _, _ := strings.Cut(function[dir:], ".")
	return strings.TrimPrefix(function[:dir]+name, "github.com/p2pnode/p2pnode/")
}
