//go:build campaign

package model

import "slices"

// The actors.
const (
	owner    = "owner"  // issues tickets
	holder   = "holder" // receives them
	stranger = "stranger"
)

// operation is something that a user does, or that happens to a node.
type operation struct {
	name   string
	weight int // steps in each generated script
	actors []string
	// applies reports whether the operation is possible with a file; nil means always, and without one.
	applies func(*member, *file) bool
	// run acts on the node and updates the model. Steps of the stranger get the owner as member.
	run func(*member, *file)
}

// operations is the table of all features.
func operations() []operation {
	issuer, receiver, both := []string{owner}, []string{holder}, []string{owner, holder}
	return slices.Concat([]operation{
		{"add", 3, issuer, anyFile, add},
		{"add-unpinned", 1, both, unshared, addUnpinned},
		{"pin", 2, both, pinnable, pin},
		{"unpin", 4, both, pinned, unpin},
		{"gc", 4, both, nil, collect},
		{"evict", 2, both, nil, evict},
		{"rot-leaf", 2, both, stored, rot(lastBlock)},
		{"rot-node", 1, both, stored, rot(firstInnerNode)},
		{"rot-root", 1, both, stored, rot(rootBlock)},
		{"verify", 3, both, nil, verify},
		{"restart", 2, both, nil, restart},
		{"kill", 2, both, nil, kill},

		{"share", 6, issuer, anyFile, share(private, 0)},
		{"share-briefly", 2, issuer, anyFile, share(private, briefLife)},
		{"share-public", 1, issuer, anyFile, share(public, briefLife)},
		{"share-kill", 1, issuer, anyFile, killShare},
		{"withdraw", 3, issuer, shared, withdraw},
		{"unshare", 1, issuer, shared, unshare},
		{"wait", 2, issuer, nil, wait},
		{"get", 5, receiver, offered, get},
		{"get-in-place", 2, receiver, offered, getInPlace},
		{"get-to-both", 2, receiver, offered, getToBoth},
		{"get-bait", 1, receiver, nil, getBait},
		{"get-dead", 4, receiver, revoked, getDead},
		{"get-foreign", 2, receiver, foreign, getForeign},
		{"interrupt", 2, receiver, fetchable, interrupt(cancelled)},
		{"interrupt-kill", 1, receiver, fetchable, interrupt(killed)},
		{"crowd", 1, issuer, nil, disturbCrowd},

		{"edit", 4, both, nil, edit},
		{"paste", 1, both, nil, paste},
		{"attach", 2, both, nil, attach},
		{"get-attachment", 2, both, lacksAttachment, getAttachment},
		{"forget-attachment", 1, both, hasAttachment, forgetAttachment},

		{"backup", 4, both, nil, backUp},
		{"backup-cut", 1, both, saved(asFolder), cutBackup},
		{"archive", 2, both, nil, archive},
		{"restore", 1, both, saved(asFolder), restore(asFolder)},
		{"restore-tar", 1, both, saved(asTar), restore(asTar)},
		{"restore-tgz", 1, both, saved(asTarGz), restore(asTarGz)},
		{"recover", 1, both, saved(asFolder), recoverFrom(asFolder)},
		{"recover-tar", 1, both, saved(asTar), recoverFrom(asTar)},
		{"recover-tgz", 1, both, saved(asTarGz), recoverFrom(asTarGz)},
		{"recover-kill", 1, both, savedWithPin, killRestore},
		{"open-backup", 1, both, saved(asFolder), openBackup},

		{"fetch", 1, []string{stranger}, published, fetch},
		{"browse", 3, both, withheld, browse},
	}, inPlaceOperations(), membershipOperations(), workspaceOperations(), workspaceLifeOperations(), moveOperations(), keeperOperations(), lossOperations(), nameOperations(), mfsOperations(), rpcOperations(), gatewayOperations(), webOperations(), indexOperations(), liveOperations())
}

func anyFile(*member, *file) bool { return true }
