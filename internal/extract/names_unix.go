//go:build !windows

package extract

// checkSystemName has nothing to add: a slash and a zero byte are all that Unix
// refuses.
func checkSystemName(string) error { return nil }

// checkSystemTarget has nothing to add either.
func checkSystemTarget(string) error { return nil }
