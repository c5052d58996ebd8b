//go:build !windows

package main

// keeperExampleSetup is exampleSetup for examples_keeper.txt.
func keeperExampleSetup(string) []string { return nil }
