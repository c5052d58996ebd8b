package extract

import (
	"errors"
	"strings"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// nameSizeMax is the longest name in bytes that common file systems take.
const nameSizeMax = 255

// CheckName reports why a name that a stranger chose cannot be the target of an extraction.
func CheckName(name string) error {
	if outfile.IsTemp(name) {
		return errors.New("name is reserved for files that are being written")
	}
	return checkEntry(name)
}

// checkEntry refuses names that a file system takes for something else.
func checkEntry(name string) error {
	switch {
	case name == "":
		return errors.New("empty name")
	case name == "." || name == "..":
		return errors.New("name of a folder that is there already")
	case strings.ContainsAny(name, "/\x00"):
		return errors.New("slash or zero byte in a name")
	case len(name) > nameSizeMax:
		return errors.New("name is too long")
	}
	return checkSystemName(name)
}
