//go:build !windows

package main

// membersExampleSetup is exampleSetup for examples_members.txt.
func membersExampleSetup(string) []string { return nil }
