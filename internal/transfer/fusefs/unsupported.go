//go:build !linux && !darwin

package fusefs

import (
	"context"
	"fmt"
	"runtime"
)

// Mount fails with ErrNoFUSE.
func Mount(_ context.Context, _ Source, _, dir string, _ Options) error { return Prepare(dir) }

// Prepare fails with ErrNoFUSE.
func Prepare(dir string) error {
	return fmt.Errorf("mount %s: %w on %s; use Linux, also in WSL 2, or macOS", dir, ErrNoFUSE, runtime.GOOS)
}
