package sockfile

import (
	"fmt"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// checkPrivate refuses a folder that cannot be closed to other users.
func checkPrivate(dir string) error {
	outfile.Restrict(dir)
	if outfile.IsExposed(dir) {
		return fmt.Errorf("%s is not a private folder of this user", dir)
	}
	return nil
}
