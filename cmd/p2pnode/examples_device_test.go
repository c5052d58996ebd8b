//go:build !windows

package main

// deviceExampleSetup is exampleSetup for examples_device.txt.
func deviceExampleSetup(string) []string { return nil }
