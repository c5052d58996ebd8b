package labels

import (
	"context"
	"encoding/binary"

	"github.com/ipfs/go-cid"
)

// The index maps each multihash to its Scope as the pages have it, and summaryKey to a summary.
const summaryKey = ""

type summary struct {
	Labels   int64
	LastPage uint64 // its number
}

// openIndex reads the summary, or rebuilds a lost index. It is called with mu held.
func (l *Labels) openIndex(ctx context.Context) error {
	if value, err := l.index.Get(summaryKey); err == nil {
		_, err = binary.Decode([]byte(value), binary.BigEndian, &l.summary)
		return err
	}
	return l.index.Rebuild(func() error {
		l.summary.Labels = 0
		l.indexAll(noLabel(), nil)
		return l.load(ctx)
	})
}

// indexAll enters the labels of a page. It is called with mu held.
func (l *Labels) indexAll(s Scope, hashes []string) {
	value := string(s[:])
	if s == noLabel() {
		value = ""
	}
	for _, hash := range hashes {
		old, _ := l.index.Get(hash) // a rebuild counts anew
		l.summary.Labels += int64((len(value) - len(old)) / len(s))
		if old != value {
			l.index.Set(hash, value)
		}
	}
	encoded, _ := binary.Append(nil, binary.BigEndian, l.summary) // its size is fixed
	l.index.Set(summaryKey, string(encoded))
}

// find returns the label of a block, or noLabel. It is called with mu held.
func (l *Labels) find(hash string) (Scope, error) {
	if s, ok := l.unsaved[hash]; ok {
		return s, nil
	}
	value, err := l.index.Get(hash)
	if value == "" {
		return noLabel(), err
	}
	return Scope([]byte(value)), nil
}

// findAnew is like find, but rebuilds a lost index, and so needs mu held for writing. While the index
// cannot be rebuilt, every block is private.
func (l *Labels) findAnew(hash string) Scope {
	s, err := l.find(hash)
	if err != nil && l.openIndex(context.Background()) == nil {
		s, err = l.find(hash)
	}
	if err != nil {
		return Scope{}
	}
	return s
}

func (l *Labels) label(c cid.Cid) (_ Scope, labelled bool) {
	if !c.Defined() {
		return Scope{}, false
	}
	hash := string(c.Hash())
	l.mu.RLock()
	s, err := l.find(hash)
	l.mu.RUnlock()
	if err != nil {
		l.mu.Lock()
		s = l.findAnew(hash)
		l.mu.Unlock()
	}
	if s == noLabel() {
		return Scope{}, false
	}
	return s, true
}

// set labels blocks in memory.
func (l *Labels) set(s Scope, cids ...cid.Cid) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range cids {
		l.unsaved[string(c.Hash())] = s
	}
}

// replace is like set, but only for the blocks whose present label, or noLabel, satisfies chosen.
func (l *Labels) replace(cids []cid.Cid, s Scope, chosen func(old Scope) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range cids {
		if hash := string(c.Hash()); chosen(l.findAnew(hash)) {
			l.unsaved[hash] = s
		}
	}
}

// byScope lists the saved labels.
func (l *Labels) byScope(ctx context.Context) (map[Scope][]string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.openIndex(ctx); err != nil {
		return nil, err
	}
	all := make(map[Scope][]string)
	return all, l.index.Scan("", func(hash, value string) bool {
		if hash != summaryKey {
			s := Scope([]byte(value))
			all[s] = append(all[s], hash)
		}
		return true
	})
}
