// Package faults runs each operation of the p2pnode binary once for every call on a file that it makes, and lets that
// call fail. docs/develop/faults.md describes the sweep.
//
// The binary is a black box, driven by its commands and the control API.
//
// Invariant: every fact that a user can observe after a trial is as before the operation or as after an undisturbed
// run, and the latter if the operation was acknowledged.
package faults
