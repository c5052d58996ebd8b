package assemble

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange"
)

// A leaf that no older copy has may still share most of its bytes with one. The exchange then fetches only the
// differences. It gets the remnants of the offers for that: the ranges in which they have no whole leaf of the tree.

const (
	// ownSizeMin and straySizeMin are the smallest leaves in bytes that are worth matching: in a file with an older copy,
	// and in one that may be a renamed file.
	ownSizeMin   = 1 << 10
	straySizeMin = 16 << 10
	// remnantsMax bounds the remnants of a job. The bytes of further ones travel again.
	remnantsMax = 1 << 18
	// cutSize is the multiple of bytes at which a remnant may be cut short. A sender sets the budget, and if it could choose
	// where the last piece ends, it could guess at that piece byte by byte.
	cutSize = 8 << 20
)

// OlderSizeMax returns how many older bytes are worth reading to find parts of so many missing ones.
func OlderSizeMax(missing int64) int64 { return 16<<20 + 32*missing }

// A remnant is a range of an offer.
type remnant struct {
	exchange.OlderFile
	file    *file // for which it was offered; nil for a stray
	private bool
}

// span is a range of a file, in bytes.
type span struct{ offset, size int64 }

// addRemnants keeps the ranges of an offer that lie between those with whole leaves. They hold no descriptor.
func (j *Job) addRemnants(o Offer, f *file, size int64, used []span) {
	var gaps []span
	slices.SortFunc(used, func(a, b span) int { return cmp.Compare(a.offset, b.offset) })
	from := int64(0)
	for _, s := range append(used, span{offset: size}) {
		if s.offset-from >= ownSizeMin {
			gaps = append(gaps, span{from, s.offset - from})
		}
		from = s.offset + s.size
	}
	if len(gaps) == 0 || len(j.remnants)+len(gaps) > remnantsMax {
		return
	}
	data, err := j.private.Track(o.File, string(o.Path))
	if err != nil {
		return // the node cannot open that path
	}

	for _, gap := range gaps {
		r := &remnant{Data: io.NewSectionReader(data, gap.offset, gap.size), Size: gap.size, file: f, private: o.Private}
		if o.Known && !o.Private {
			r.Trusts = j.src.Trusts
		}
		j.remnants = append(j.remnants, r)
		if f != nil {
			f.remnants = append(f.remnants, r)
		}
	}
	j.hasPrivateRemnants = j.hasPrivateRemnants || o.Private
}

// missingLeaves adds to sizes the leaves of at least sizeMin bytes that a file lacks, and returns their bytes.
func (j *Job) missingLeaves(ctx context.Context, f *file, sizeMin int64, sizes map[cid.Cid]int) (total int64) {
	for _, e := range f.extents {
		if size := e.estimate(); size >= sizeMin && f.wanted() && !e.written.Load() && !j.has(ctx, e.cid) {
			sizes[e.cid] = int(size)
			total += size
		}
	}
	return total
}

// reuseForGuesses offers the remnants for the guesses that a round is about to read.
func (j *Job) reuseForGuesses(ctx context.Context) {
	guesses := slices.DeleteFunc(slices.Clone(j.files), func(f *file) bool { return !f.Guess })
	if j.swarms {
		j.reuseTogether(ctx, guesses)
	} else {
		j.reuseSingly(ctx, guesses)
	}
}

// reuseTogether offers the remnants to the swarm, for the leaves that files lack.
func (j *Job) reuseTogether(ctx context.Context, files []*file) {
	if len(j.remnants) == 0 {
		return
	}

	// A leaf with private bytes must go straight to a part, since it may not wait in the repo.
	hasNoPart := func(f *file) bool { return f.Guess || (f.wanted() && f.part == nil) }
	takesPrivate := !slices.ContainsFunc(files, hasNoPart)
	strays := slices.DeleteFunc(slices.Clone(j.remnants), func(r *remnant) bool { return r.file != nil })

	var own []*remnant
	sizes, missing := make(map[cid.Cid]int), int64(0)
	for _, f := range files {
		if len(f.remnants) > 0 {
			if size := j.missingLeaves(ctx, f, ownSizeMin, sizes); size > 0 {
				own, missing = append(own, f.remnants...), missing+size
			}
		} else if len(strays) > 0 {
			missing += j.missingLeaves(ctx, f, straySizeMin, sizes)
		}
	}

	if older := j.olderOf(append(own, strays...), sizes, missing, takesPrivate); len(older.Files) > 0 && missing > 0 {
		j.src.Reuse(older)
	}
}

// reuseSingly offers each file's own remnants for those of its leaves that are fetched one by one.
func (j *Job) reuseSingly(ctx context.Context, files []*file) {
	for _, f := range files {
		if len(f.remnants) == 0 {
			continue
		}
		sizes := make(map[cid.Cid]int)
		older := j.olderOf(f.remnants, sizes, j.missingLeaves(ctx, f, ownSizeMin, sizes), false)
		for leaf := range sizes {
			if len(older.Files) > 0 {
				j.src.ReuseFor(leaf, older)
			}
		}
	}
}

// olderOf returns the first remnants that are worth reading, for leaves with these sizes and so many bytes in all.
func (j *Job) olderOf(remnants []*remnant, sizes map[cid.Cid]int, missing int64, takesPrivate bool) exchange.Older {
	older := exchange.Older{Size: func(leaf cid.Cid) int { return sizes[leaf] }}
	var private []bool
	budget := OlderSizeMax(missing)
	for _, r := range remnants {
		f := r.OlderFile
		if f.Size > budget {
			f.Size = budget - budget%cutSize
		}
		if f.Size == 0 || (r.private && !takesPrivate) {
			continue
		}
		budget -= f.Size
		older.Files, private = append(older.Files, f), append(private, r.private)
	}

	if slices.Contains(private, true) {
		older.Withholds = func(leaf cid.Cid, files []int) bool {
			isPrivate := slices.ContainsFunc(files, func(i int) bool { return private[i] })
			if isPrivate {
				j.withholdBuilt(leaf)
			}
			return isPrivate
		}
	}
	return older
}
