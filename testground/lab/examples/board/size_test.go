package board

import (
	"os"
	"testing"
)

// TestMain keeps this repository's tests cheap and their seed fixed. Run the full size with LAB_FLAGS='-peers 200'.
func TestMain(m *testing.M) {
	if os.Getenv("LAB_FLAGS") == "" {
		os.Setenv("LAB_FLAGS", "-peers 12 -seed 1")
	}
	os.Exit(m.Run())
}
