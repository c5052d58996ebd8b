// Package smallfile reads a file whose path a user has given, and which may therefore be anything.
//
// Invariant: a read takes no more memory than its limit, even from a pipe or a device that never ends.
package smallfile

import (
	"fmt"
	"io"
	"os"
)

// Read is os.ReadFile, but fails if the file has more than sizeMax bytes.
func Read(path string, sizeMax int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	data, err := io.ReadAll(io.LimitReader(f, int64(sizeMax)+1))
	if err != nil {
		return nil, err
	}
	if len(data) > sizeMax {
		return nil, fmt.Errorf("%s is larger than %d bytes; check that it is the right file", path, sizeMax)
	}
	return data, nil
}
