//go:build !unix

package mount

func beginsDevice(string) bool { return false }
