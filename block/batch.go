package block

import (
	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block/internal/multibuffer"
)

// BatchSize returns how many blocks [NewAll] and [VerifyAll] hash at once: 16 on a CPU with AVX-512 and without SHA
// instructions, otherwise 1.
func BatchSize() int {
	if multibuffer.Native() == nil {
		return 1
	}
	return multibuffer.Count
}

// NewAll is [New] for each element of data. It returns the first error.
func NewAll(data [][]byte, p Prefix) ([]Block, error) {
	digests := sumAll(data, func(int) bool { return p.Hash == 0 || p.Hash == multihash.SHA2_256 })
	blocks := make([]Block, len(data))
	for i := range data {
		var err error
		if blocks[i], err = newHashed(data[i], p, digests[i]); err != nil {
			return nil, err
		}
	}
	return blocks, nil
}

// VerifyAll is [Verify] for each CID and the element of data at its index. Both results have the length of cids.
func VerifyAll(cids []cid.Cid, data [][]byte) ([]Block, []error) {
	digests := sumAll(data[:len(cids)], func(i int) bool { return cids[i].Defined() && cids[i].Prefix().MhType == multihash.SHA2_256 })
	blocks, errs := make([]Block, len(cids)), make([]error, len(cids))
	for i, c := range cids {
		blocks[i], errs[i] = verifyHashed(c, data[i], digests[i])
	}
	return blocks, errs
}

// sumAll returns the SHA-256 digest of each wanted element that fits a block, and nil for the others.
func sumAll(data [][]byte, wanted func(i int) bool) [][]byte {
	var indexes []int
	var messages [][]byte
	for i, d := range data {
		if len(d) <= SizeMax && wanted(i) {
			indexes, messages = append(indexes, i), append(messages, d)
		}
	}
	digests := make([][]byte, len(data))
	for k, d := range multibuffer.Sum(multibuffer.Native(), messages) {
		digests[indexes[k]] = d[:]
	}
	return digests
}
