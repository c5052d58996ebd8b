package main

import (
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// The keys of the comparison of versions.
const (
	authorKey   = 1
	memberKey   = 2 // has its role before the first edit
	newcomerKey = 3 // is invited after the last
	recoveryKey = 8
)

func cardOf(key byte) commit.Card { return commit.NewCard(keyOf(key), commit.Person{}) }

// history is a document's commits, parents first.
type history struct {
	id     commit.ID
	blocks []block.Block
	heads  []crdt.Head
}

// found returns the author and a member of a new document, and the commits before the first edit.
func found(private bool) ([]*writer, []block.Block, error) {
	if !private {
		list, first, err := newWriters(2)
		return list, []block.Block{first}, err
	}
	first, head, err := crdt.CreatePrivate(keyOf(authorKey), crdt.PrivateGenesis{
		Recovery: cardOf(recoveryKey), Members: []commit.Grant{{Card: cardOf(memberKey), Role: commit.Write}}})
	if err != nil {
		return nil, nil, err
	}
	h := history{head.ID, []block.Block{first}, []crdt.Head{head}}
	author, err := h.apply(keyOf(authorKey))
	if err != nil {
		return nil, nil, err
	}
	epoch, head, err := author.Rekey(author.key, 0)
	if err != nil {
		return nil, nil, err
	}
	h.blocks, h.heads = append(h.blocks, epoch), []crdt.Head{head}
	member, err := h.apply(keyOf(memberKey))
	return []*writer{author, member}, h.blocks, err
}

// apply returns a new replica that has received the history.
func (h history) apply(key ed25519.PrivateKey) (*writer, error) {
	w := &writer{Doc: crdt.New(h.id, commit.AuthorOf(key), nothing{}), key: key}
	if err := w.Unlock(key); err != nil {
		return nil, err
	}
	_, err := w.Apply(h.blocks, h.heads)
	return w, err
}

// typedHistory is a trace as one author has typed it.
type typedHistory struct {
	history
	author *writer
}

func typeHistory(private bool, tr *trace, every int) (h typedHistory, err error) {
	list, first, err := found(private)
	if err != nil {
		return h, err
	}
	if err := list[0].typeIn(tr, every); err != nil {
		return h, err
	}
	heads, err := list[0].Heads()
	return typedHistory{history{list[0].ID(), slices.Concat(first, list[0].made), heads}, list[0]}, err
}

// invite adds the newcomer, whose keys thus follow all edits.
func (h *typedHistory) invite() (err error) {
	w, card := h.author, cardOf(newcomerKey)
	var b block.Block
	var head crdt.Head
	if w.Private() {
		if b, _, _, err = w.Amend(w.key, 0, crdt.Amendment{Grants: []commit.Grant{{Card: card, Role: commit.Write}}}); err == nil {
			h.blocks = append(h.blocks, b)
			b, head, err = w.Supply(w.key, 0)
		}
	} else if err = w.Update(func(tx *crdt.Tx) error { tx.Grant(card.Device, commit.Write); return nil }); err == nil {
		b, head, err = w.Seal(w.key, 0)
	}
	h.blocks, h.heads = append(h.blocks, b), []crdt.Head{head}
	return err
}

func corePairings(tr, concurrent *trace) (list []pairing) {
	for _, every := range []int{commitEdits, 1} {
		name := func(what string) string { return fmt.Sprintf("core: %s, %d to a commit", what, every) }
		list = append(list,
			pairing{name("type"), tr, func(private bool) (task, func() error, error) { return typeCore(private, tr, every), nil, nil }},
			pairing{name("load"), tr, func(private bool) (task, func() error, error) { return loadCore(private, tr, every) }})
		for i, who := range []string{"catch up", "catch up as a new member"} {
			list = append(list, pairing{name(who), tr, func(private bool) (task, func() error, error) {
				h, err := typeHistory(private, tr, every)
				if err == nil && i == 1 {
					err = h.invite()
				}
				return h.catchUp(memberKey + byte(i)), nil, err
			}})
		}
	}
	return append(list, pairing{"core: merge two authors' concurrent edits", concurrent, func(private bool) (task, func() error, error) {
		writers, first, err := found(private)
		if err != nil {
			return nil, nil, err
		}
		blocks, heads, err := playTogether(concurrent, writers, first)
		return history{writers[0].ID(), blocks, heads}.catchUp(memberKey), nil, err
	}})
}

func typeCore(private bool, tr *trace, every int) task {
	return func(measure func(func() error) error) (string, error) {
		list, _, err := found(private)
		if err == nil {
			err = measure(func() error { return list[0].typeIn(tr, every) })
		}
		if err != nil {
			return "", err
		}
		return list[0].text()
	}
}

func loadCore(private bool, tr *trace, every int) (task, func() error, error) {
	h, err := typeHistory(private, tr, every)
	if err != nil {
		return nil, nil, err
	}
	snapshot, err := h.author.Snapshot()
	key := h.author.key
	return func(measure func(func() error) error) (text string, err error) {
		err = measure(func() error {
			d, err := crdt.Restore(snapshot, h.heads, commit.AuthorOf(key), nothing{})
			if err == nil {
				err = d.Unlock(key)
			}
			if err == nil {
				text, err = textOf(d.Get(textKey))
			}
			return err
		})
		return text, err
	}, nil, err
}

func (h history) catchUp(key byte) task {
	signing := keyOf(key)
	return func(measure func(func() error) error) (text string, err error) {
		err = measure(func() error {
			w, err := h.apply(signing)
			if err == nil {
				text, err = w.text()
			}
			return err
		})
		return text, err
	}
}
