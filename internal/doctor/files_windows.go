package doctor

import "context"

// checkFiles has nothing to look at: Windows has no limit that matters.
func checkFiles(context.Context) Finding {
	return Finding{State: OK, Found: "the system has no limit for open files"}
}
