// Package memsize sizes buffers by Go's memory limit.
//
// Invariant: it only reads the limit, which the program or GOMEMLIMIT sets.
package memsize

import "runtime/debug"

// ample is the limit in bytes that holds all buffers at their full size, with as much garbage again.
const ample = 384 << 20

// Fit shrinks a buffer's size in proportion to a lower limit, to an eighth at least.
func Fit(size int64) int64 { return size * min(max(debug.SetMemoryLimit(-1), ample/8), ample) / ample }
