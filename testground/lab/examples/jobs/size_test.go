package main

import (
	"os"
	"testing"
)

// TestMain keeps this repository's tests cheap and their seed fixed. Run the full size with LAB_FLAGS='-peers 100'.
func TestMain(m *testing.M) {
	if os.Getenv("LAB_FLAGS") == "" {
		os.Setenv("LAB_FLAGS", "-peers 20 -seed 1")
	}
	os.Exit(m.Run())
}
