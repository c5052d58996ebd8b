package config

import (
	"github.com/p2pnode/p2pnode/internal/fsio/smallfile"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

// textSizeMax is in bytes. It has room for tens of thousands of peers in the settings.
const textSizeMax = 4 << 20

// readText reads a file that a person has written for this program.
func readText(path string) ([]byte, error) {
	data, err := smallfile.Read(path, textSizeMax)
	return textfile.Decode(data), err
}
