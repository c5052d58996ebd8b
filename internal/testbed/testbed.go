// Package testbed separates quick tests from long ones. Its subpackages serve the tests of several packages.
package testbed

import (
	"os"
	"testing"
)

// longVariable turns on the long tests, as CI does. It is no flag, because go test ./... fails in every package
// that does not define a flag.
const longVariable = "P2PNODE_LONG"

// IsLong reports whether the long tests are on.
func IsLong() bool {
	value := os.Getenv(longVariable)
	return value != "" && value != "0"
}

// Long skips t unless the long tests are on.
func Long(t testing.TB) {
	t.Helper()
	if !IsLong() {
		t.Skipf("a long test; set %s=1 to run it", longVariable)
	}
}

// Size returns long if the long tests are on, and otherwise quick.
func Size[T any](quick, long T) T {
	if IsLong() {
		return long
	}
	return quick
}
