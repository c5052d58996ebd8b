package labels

import (
	"context"
	"encoding/binary"

	"github.com/ipfs/go-cid"
)

// The index maps each multihash to its encoded Label as the pages have it, and summaryKey to a summary.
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
		l.indexAll(none(), nil)
		return l.load(ctx)
	})
}

// indexAll enters the labels of a page. It is called with mu held.
func (l *Labels) indexAll(label Label, hashes []string) {
	s := label.encode()
	value := string(s[:])
	if label.isNone() {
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

// find returns the label of a block. It is called with mu held.
func (l *Labels) find(hash string) (Label, error) {
	if label, ok := l.unsaved[hash]; ok {
		return label, nil
	}
	value, err := l.index.Get(hash)
	if value == "" {
		return none(), err
	}
	return Scope([]byte(value)).Label(), nil
}

// findAnew is like find, but rebuilds a lost index, and so needs mu held for writing. While the index
// cannot be rebuilt, every block is private.
func (l *Labels) findAnew(hash string) Label {
	label, err := l.find(hash)
	if err != nil && l.openIndex(context.Background()) == nil {
		label, err = l.find(hash)
	}
	if err != nil {
		return Label{Origin: Added}
	}
	return label
}

func (l *Labels) label(c cid.Cid) Label {
	if !c.Defined() {
		return none()
	}
	hash := string(c.Hash())
	l.mu.RLock()
	label, err := l.find(hash)
	l.mu.RUnlock()
	if err == nil {
		return label
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	return l.findAnew(hash)
}

// set labels blocks in memory.
func (l *Labels) set(label Label, cids ...cid.Cid) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range cids {
		l.unsaved[string(c.Hash())] = label
	}
}

// replace is like set, but only for the blocks whose present label satisfies chosen.
func (l *Labels) replace(cids []cid.Cid, label Label, chosen func(old Label) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range cids {
		if hash := string(c.Hash()); chosen(l.findAnew(hash)) {
			l.unsaved[hash] = label
		}
	}
}

// byLabel lists the saved labels.
func (l *Labels) byLabel(ctx context.Context) (map[Label][]string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.openIndex(ctx); err != nil {
		return nil, err
	}
	all := make(map[Label][]string)
	return all, l.index.Scan("", func(hash, value string) bool {
		if hash != summaryKey {
			label := Scope([]byte(value)).Label()
			all[label] = append(all[label], hash)
		}
		return true
	})
}
