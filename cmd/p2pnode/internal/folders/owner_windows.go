package folders

import "io/fs"

// isForeign reports false, since a repo's access list admits no other user who lacks an administrator's rights.
func isForeign(fs.FileInfo) bool { return false }
