//go:build !darwin && !windows

package badgerdb

// newSettler returns none: badger's msync waits until the drive has it all.
func newSettler() *settler { return nil }
