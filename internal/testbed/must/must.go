// Package must ends a test at an error in a step that is not the test's subject, such as making a fixture.
//
// It imports only the standard library, so the tests of every package can use it.
package must

import (
	"errors"
	"testing"
)

// Succeed fails the test at once if any of errs is not nil. Like t.Fatal, it belongs on the test's goroutine.
func Succeed(t testing.TB, errs ...error) {
	if err := errors.Join(errs...); err != nil {
		t.Helper()
		t.Fatalf("unexpected error: %v", err)
	}
}

// Get returns v, and panics if err is not nil. It takes no test, because Go spreads the results of a call only over a
// whole argument list:
//
//	data := must.Get(os.ReadFile(name))
func Get[T any](v T, err error) T {
	Do(err)
	return v
}

// Do panics if err is not nil. Unlike [Succeed], it works on any goroutine and without a test.
func Do(err error) {
	if err != nil {
		panic(err)
	}
}
