package runner

import (
	"math"
	"runtime/debug"
	"syscall"
)

// useHugePages asks the kernel for huge pages under the next megabytes of the heap. Each event of a simulation touches
// another peer's memory, so with small pages much of the time goes to address translation.
//
// Many systems give huge pages only on request, and Go makes none. But the advice stays with an address range, and the
// runtime reuses the range of a freed slice. The slice itself is never touched, and so takes no memory.
func useHugePages(mb float64) {
	size := int(min(mb*megabyte, math.MaxInt/4))
	_ = syscall.Madvise(make([]byte, size), syscall.MADV_HUGEPAGE) // without them the run is only slower
	debug.FreeOSMemory()
}
