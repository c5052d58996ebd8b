//go:build campaign

package model

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

const sequenceRises invariant = "a name's sequence number never goes back"

func nameOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"gen-key", 1, both, nil, generateKey},
		{"remove-key", 1, both, hasKey, removeKey},
		{"publish-name", 2, both, anyFile, publishName},
		{"publish-name-kill", 1, both, anyFile, killPublish},
	}
}

func hasKey(m *member, _ *file) bool { return len(m.keys) > 0 }

func generateKey(m *member, _ *file) {
	k, err := m.node.GenerateKey(m.ctx(), fmt.Sprint("key-", m.next()), node.KeyOptions{})
	must(err, "generate a key")
	private, err := m.node.ExportKey(m.ctx(), k.Label, node.ExportOptions{})
	must(err, "export a key")
	m.keys[k.Label] = k.Name
	m.secrets = append(m.secrets, secret{"the key of a name", private[:len(private)/2]}) // the rest is public
}

func removeKey(m *member, _ *file) {
	label := slices.Min(slices.Collect(maps.Keys(m.keys)))
	_, err := m.node.RemoveKey(m.ctx(), label)
	must(err, "remove a key")
	delete(m.keys, label)
}

// publishAs publishes a new value with the key that the number of f chooses.
func (m *member) publishAs(f *file, local bool) node.NameRecord {
	labels := append([]string{node.SelfKey}, slices.Sorted(maps.Keys(m.keys))...)
	o := node.PublishOptions{Key: labels[f.index%len(labels)], Local: local}
	r, err := m.node.PublishName(m.ctx(), fmt.Sprint("bafkqaaa/", m.next()), o)
	must(err, "publish a name")
	if last, ok := m.sequences[r.Name]; ok && r.Sequence <= last {
		violate(sequenceRises, "the %s published %d after %d", m.name, r.Sequence, last)
	}
	m.sequences[r.Name] = r.Sequence
	return r
}

func publishName(m *member, f *file) { m.other().awaitName(m.publishAs(f, false)) }

// killPublish kills the node when the record is acknowledged, which is before it is sent.
func killPublish(m *member, f *file) {
	r := m.publishAs(f, true)
	kill(m, f)
	m.other().awaitName(r)
}

func (m *member) awaitName(r node.NameRecord) {
	for end := time.Now().Add(patience); ; m.settle() {
		got, err := m.node.ResolveName(m.ctx(), r.Name, node.ResolveOptions{Fresh: true})
		if got == r.Value {
			return
		}
		if time.Now().After(end) {
			violate(keptIsReadable, "the %s resolves a name to %q, not %s: %v", m.name, got, r.Value, err)
		}
	}
}

func (w *world) checkKeys(n *node.Node, keys map[string]string, i invariant, who string) {
	has, err := n.Keys(w.ctx())
	require(err, i, "list the keys of %s", who)
	for label, name := range keys {
		if !slices.ContainsFunc(has, func(k node.Key) bool { return k.Label == label && k.Name == name && k.Public != nil }) {
			violate(i, "%s lacks %s", who, label)
		}
	}
}
