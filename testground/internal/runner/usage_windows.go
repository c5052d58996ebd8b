package runner

import "os"

// cpuSeconds is not measured on Windows.
func cpuSeconds() float64 { return 0 }

// peakMB is not measured on Windows.
func peakMB(*os.ProcessState) float64 { return 0 }
