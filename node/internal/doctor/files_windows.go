package doctor

import "context"

// checkFiles has nothing to look at: Windows has no limit that matters.
func checkFiles(context.Context) Finding {
	return ok("the system has no limit on open files")
}
