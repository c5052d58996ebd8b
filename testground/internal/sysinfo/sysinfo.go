// Package sysinfo describes the machine, and measures the memory that a process uses.
package sysinfo

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"
)

// Describe returns the date, the processors with their features, the system and the version of Go.
func Describe(features ...string) string {
	model := cmp.Or(procField("/proc/cpuinfo", "model name"), "CPU unknown")
	return fmt.Sprintf("%s, %d × %s, %s/%s, %s", time.Now().UTC().Format(time.DateOnly), runtime.NumCPU(),
		strings.Join(append([]string{model}, features...), " "), runtime.GOOS, runtime.GOARCH, runtime.Version())
}

// procField returns the first value of a key in a file of Linux's /proc, or nothing.
func procField(file, key string) string {
	text, _ := os.ReadFile(file) // other systems lack it
	for line := range strings.Lines(string(text)) {
		if k, value, _ := strings.Cut(line, ":"); strings.TrimSpace(k) == key {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// Heap returns the bytes on the heap after some collections. The second empties the pools, and the third
// frees the objects that finalizers kept alive.
func Heap(collections int) int64 {
	for range collections {
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
