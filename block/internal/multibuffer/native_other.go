//go:build !amd64 || !gc || noasm || appengine || purego

package multibuffer

// Native returns nil: this build has no kernel.
func Native() Kernel { return nil }
