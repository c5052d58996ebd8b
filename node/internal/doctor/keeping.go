package doctor

import (
	"context"
	"fmt"
)

// Keeping describes a node that stores other members' documents as a keeper.
type Keeping struct {
	Docs, OverQuota, Unserved int
	Size, Quota               int64 // bytes; a quota of 0 is unlimited
	StorageMax                int64 // the same
}

// quotaWarningPercent is the use of the quota from which the operator should act.
const quotaWarningPercent = 90

// checkKeeping checks a node that is a keeper of others' documents. It reports the first setting that refuses their
// edits or attachments, or may soon do so.
func (d *Doctor) checkKeeping(context.Context) Finding {
	const makeRoom = ", or drop a document: p2pnode keeper ls, then p2pnode keeper drop ID"
	k := d.Keeping
	found := fmt.Sprintf("keeping %s, %s", count(k.Docs, "document"), size(k.Size))
	if k.Quota > 0 {
		found += " of " + size(k.Quota)
	}
	switch {
	case k.OverQuota > 0:
		return problem(fmt.Sprintf("the keeper's full quota refuses edits or attachments of %s; %s", count(k.OverQuota, "document"), found),
			"raise keep_quota or keep_owner_quota and restart the daemon"+makeRoom)
	case k.Unserved > 0:
		return warning(fmt.Sprintf("the owner of %s is not in keep_for, so new edits are refused; %s", count(k.Unserved, "kept document"), found),
			"add the owner to keep_for and restart the daemon"+makeRoom)
	case k.Quota > 0 && k.Size/quotaWarningPercent >= k.Quota/100:
		return warning("the keeper's quota is nearly full; "+found, "raise keep_quota and restart the daemon"+makeRoom)
	case k.StorageMax > 0 && (k.Quota == 0 || k.Quota > k.StorageMax):
		return warning(fmt.Sprintf("storage_max allows only %s, so attachments within the quota may not fit; %s", size(k.StorageMax), found),
			"set keep_quota below storage_max, and restart the daemon")
	}
	return ok(found)
}
