// Package cputime measures the work of this process. Unlike the clock, processor time hardly depends on the machine's load.
package cputime

import "time"

// Used returns the user and system time of all threads since the process started.
func Used() time.Duration { return used() }
