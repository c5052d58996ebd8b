package holders

import "github.com/ipfs/go-cid"

// IsKey reports whether the holders of a known ticket meet under a key. Such a key is no CID of any content.
func (h *Holders) IsKey(key cid.Cid) bool {
	return lookup(h, func(r keyring) *heldTicket { return r.withKey(key) }) != nil
}
