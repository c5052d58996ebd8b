package config

import (
	"os"

	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

// readText reads a file that a person has written for this program.
func readText(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	return textfile.Decode(data), err
}
