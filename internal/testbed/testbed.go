// Package testbed separates quick tests from long ones. Its subpackages serve the tests of several packages.
package testbed

import (
	"flag"
	"os"
	"runtime/debug"
	"slices"
	"testing"
)

// longVariable turns on the long tests, as CI does. It is no flag, because go test ./... fails in every package
// that does not define a flag.
const longVariable = "P2PNODE_LONG"

// Skipped explains a skipped test.
const Skipped = "a long test; set " + longVariable + "=1 to run it"

// IsLong reports whether the long tests are on.
func IsLong() bool {
	value := os.Getenv(longVariable)
	return value != "" && value != "0"
}

// IsWanted reports whether long tests run: they are on, or -run has selected tests, as a failure's replay command does.
// Flags must have been parsed.
func IsWanted() bool { return IsLong() || flag.Lookup("test.run").Value.String() != "" }

// Long skips t unless long tests are wanted.
func Long(t testing.TB) {
	t.Helper()
	if !IsWanted() {
		t.Skip(Skipped)
	}
}

// SlowUnderRace skips t under the race detector, unless long tests are wanted. It is the first line of a test that the
// detector slows down to minutes, and whose subject is not concurrency.
func SlowUnderRace(t testing.TB) {
	t.Helper()
	if IsRace() {
		Long(t)
	}
}

// IsRace reports whether the race detector is on.
func IsRace() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// Size returns long if the long tests are on, and otherwise quick.
func Size[T any](quick, long T) T {
	if IsLong() {
		return long
	}
	return quick
}
