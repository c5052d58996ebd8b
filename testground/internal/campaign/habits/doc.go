// Package habits is the campaign of operators' habits. It has only tests, and docs/develop/faults.md describes it.
//
// A seed draws a sequence of the things that operators do to a repo's folder: they run commands and daemons of this code and
// of release 0.6.0, kill them, copy the folder over older and newer copies, link and mount its parts elsewhere, and fill its disk.
// After each step this code must show the history that the operator expects, or refuse the repo unchanged.
package habits
