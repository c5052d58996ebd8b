package sysinfo

import "os"

// CPUSeconds is not measured on Windows.
func CPUSeconds() float64 { return 0 }

// PeakMB is not measured on Windows.
func PeakMB(*os.ProcessState) float64 { return 0 }
