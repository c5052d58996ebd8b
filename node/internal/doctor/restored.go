package doctor

import "context"

// checkRestored warns of the documents that take no edits since a restore.
func (d *Doctor) checkRestored(ctx context.Context) Finding {
	n := 0
	if d.Restored != nil {
		n = d.Restored(ctx)
	}
	if n == 0 {
		return ok("no document awaits a confirmation")
	}
	return warning("a restore has made "+count(n, "document")+" read-only, since the backup may lack a removal",
		"sync with a keeper or all other members, or check p2pnode doc members and run p2pnode doc confirm")
}
