//go:build !windows

package main

// attachExampleSetup is exampleSetup for examples_attach.txt.
func attachExampleSetup(string) []string { return nil }
