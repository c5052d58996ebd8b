package share

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
)

// The earlier versions of a live share are kept for a while, and then removed. Once they pass a limit of size or number,
// the oldest go until half of it is left, so that removals are rare.
const (
	replacedAgeMax = 7 * 24 * time.Hour
	// replacedMax bounds their number, since each version rewrites the list.
	replacedMax = 32
	// replacedSizeMin is the limit of their size, in bytes, for a share that is itself smaller.
	replacedSizeMin = 1 << 20
	// listedMax bounds the list while removals fail. The versions that it drops are left to eviction.
	listedMax = 8 * replacedMax
)

// Replaced is an earlier version of a live share.
type Replaced struct {
	Root cid.Cid `json:"root"`
	Size uint64  `json:"size"` // the bytes that the next version lacks, roughly
	Time int64   `json:"time"` // of the next version, in Unix seconds
}

// withReplaced returns the list of old with its newest version, which next replaces by adding so many bytes.
func (old Share) withReplaced(next Share, added uint64) []Replaced {
	replaced := Replaced{Root: old.Live.Head.Root, Size: max(old.Size+added, next.Size) - next.Size, Time: time.Now().Unix()}
	list := append(slices.Clip(old.Live.Replaced), replaced)
	return list[max(0, len(list)-listedMax):]
}

// outdated returns how many of the oldest versions are to be removed. Live.Previous never is.
func (s Share) outdated(now time.Time) (count int) {
	list := s.Live.Replaced[:max(0, len(s.Live.Replaced)-1)]
	var size uint64
	for _, r := range list {
		size += r.Size
	}

	sizeMax, countMax := max(s.Size, replacedSizeMin), replacedMax
	if size > sizeMax || len(list) > countMax {
		sizeMax /= 2
		countMax /= 2
	}
	for _, r := range list {
		if size <= sizeMax && len(list)-count <= countMax && now.Sub(time.Unix(r.Time, 0)) < replacedAgeMax {
			break
		}
		size -= r.Size
		count++
	}
	return count
}

// RemoveOutdated passes the outdated versions of each live share to remove, oldest first and followed by the oldest that
// stays, and then forgets them.
func (s *Set) RemoveOutdated(ctx context.Context, remove func(ctx context.Context, versions []cid.Cid) error) error {
	for _, x := range s.liveShares() {
		count := x.outdated(time.Now())
		if count == 0 {
			continue
		}

		var versions []cid.Cid
		for _, r := range x.Live.Replaced[:count+1] {
			versions = append(versions, r.Root)
		}
		if err := remove(ctx, versions); err != nil {
			return err
		}
		if err := s.forgetReplaced(ctx, x.Cid, x.Live.Replaced[:count]); err != nil {
			return err
		}
	}
	return nil
}

func (s *Set) forgetReplaced(ctx context.Context, key cid.Cid, removed []Replaced) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	err := s.editLiveAt(ctx, key, func(l *Live) {
		if len(l.Replaced) > len(removed) && slices.Equal(l.Replaced[:len(removed)], removed) {
			l.Replaced = l.Replaced[len(removed):]
		}
	})
	if errors.Is(err, ErrNotShared) { // it has ended meanwhile
		return nil
	}
	return err
}
