// Package testbed separates quick tests from long and nightly ones. Its subpackages serve the tests of several packages.
package testbed

import (
	"flag"
	"os"
	"runtime/debug"
	"slices"
	"testing"
)

// longVariable turns on the long tests, as CI does, and with the value "nightly" the nightly ones too. It is no flag,
// because go test ./... fails in every package that does not define a flag.
const longVariable = "P2PNODE_LONG"

// Skipped explains a skipped test.
const Skipped = "a long test; set " + longVariable + "=1 to run it"

// IsLong reports whether the long tests are on.
func IsLong() bool {
	value := os.Getenv(longVariable)
	return value != "" && value != "0"
}

// IsNightly reports whether the nightly tests are on.
func IsNightly() bool { return os.Getenv(longVariable) == "nightly" }

// IsWanted reports whether long tests run: they are on, or selected. Flags must have been parsed.
func IsWanted() bool { return IsLong() || isSelected() }

// isSelected reports whether -run has selected tests, as a failure's replay command does.
func isSelected() bool { return flag.Lookup("test.run").Value.String() != "" }

// Long skips t unless long tests are wanted.
func Long(t testing.TB) {
	t.Helper()
	if !IsWanted() {
		t.Skip(Skipped)
	}
}

// Nightly skips t unless the nightly tests are on, or it is selected. It marks a test that is too slow for every change.
func Nightly(t testing.TB) {
	t.Helper()
	if !IsNightly() && !isSelected() {
		t.Skip("a nightly test; set " + longVariable + "=nightly to run it")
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

// NightlySize returns nightly if the nightly tests are on, and otherwise usual.
func NightlySize[T any](usual, nightly T) T {
	if IsNightly() {
		return nightly
	}
	return usual
}
