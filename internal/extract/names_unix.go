//go:build !windows

package extract

// checkSystemTarget accepts all: only a slash separates names here.
func checkSystemTarget(string) error { return nil }
