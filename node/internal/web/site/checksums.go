package site

import (
	"sync"

	"github.com/ipfs/go-cid"
)

// checksumsMax bounds the remembered checksums to about 10 MB. A forgotten one costs another reading of its file.
const checksumsMax = 1 << 16

// checksums holds those of the files that archives have read.
type checksums struct {
	mu   sync.Mutex // guards sums
	sums map[linkFile]uint32
}

type linkFile struct {
	key  string
	file cid.Cid
}

// linkChecksums are those of one link. Links share none, since a sender could name a file of another sender by its CID.
type linkChecksums struct {
	*checksums
	key string
}

func (c linkChecksums) Get(file cid.Cid) (sum uint32, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sum, known = c.sums[linkFile{c.key, file}]
	return sum, known
}

func (c linkChecksums) Put(file cid.Cid, sum uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sums == nil || len(c.sums) == checksumsMax {
		c.sums = make(map[linkFile]uint32)
	}
	c.sums[linkFile{c.key, file}] = sum
}
