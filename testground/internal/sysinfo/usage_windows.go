package sysinfo

import "os"

// PeakMB is not measured on Windows.
func PeakMB(*os.ProcessState) float64 { return 0 }
