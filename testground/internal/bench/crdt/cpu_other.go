//go:build !unix

package main

import "time"

// cpuTime returns the clock's time, for lack of the processor's.
func cpuTime() time.Duration { return time.Duration(time.Now().UnixNano()) }
