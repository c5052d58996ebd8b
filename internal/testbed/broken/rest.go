package broken

import "slices"

// All lists the mistakes.
func All() []Bug {
	return slices.Concat(wantBugs(), blockBugs(), attackBugs(), judgeBugs(), []Bug{
		mixed(Bug{
			Name: "journal-unwritten", Doc: "the provider journal is not written",
			Edits: []Edit{{
				"dht/journal.go",
				"\treturn j.applyDurably(ctx, len(hashes), func(b *change, i int) error {\n\t\treturn b.put(ctx, todoKey(keyspace.Of(hashes[i])), hashes[i])\n\t})\n",
				"\treturn nil\n",
			}},
			Shows: "it provides 0 of",
		}),
		{
			Name: "slot-leaked", Doc: "a finished lookup keeps its slot",
			Edits: []Edit{{
				"dht/lookup_limit.go",
				"\tcancel()\n\t<-g.slots\n\tg.mu.Lock()\n",
				"\tcancel()\n\tg.mu.Lock()\n",
			}},
			Scenario: "bootstrap", Peers: 12, Seed: 1, Set: map[string]string{"finds": "150"},
			Shows: "is not found as provider",
		},
		mixed(Bug{
			Name: "goroutine-leaked", Doc: "the routing table's goroutines outlive Close",
			Edits: []Edit{{
				"dht/dht.go",
				"\tif err := c.Close(); err != nil {",
				"\tif err := error(nil); err != nil {",
			}},
			Shows: "goroutines remain",
		}),
		mixed(Bug{
			Name: "lease-ignored", Doc: "garbage collection takes the blocks of a running add",
			Seed: 3, Tries: 4,
			Edits: []Edit{{
				"node/internal/store/retain/store.go",
				"\tfor l := range s.leases {\n\t\tif _, ok := l.written[key]; ok {\n\t\t\treturn true\n\t\t}\n\t}\n",
				"",
			}},
			Shows: "it has lost",
		}),
		mixed(Bug{
			Name: "pin-unwritten", Doc: "a pin is acknowledged but not written",
			Edits: []Edit{{
				"node/internal/store/retain/table_write.go",
				"\tif err := b.Commit(ctx); err != nil {\n\t\treturn err\n\t}\n\tt.sum = sum\n",
				"\tt.sum = sum\n",
			}},
			Shows: "pins",
		}),
		mixed(Bug{
			Name: "message-unjudged", Doc: "gossip skips the topic's validator",
			Edits: []Edit{{
				"gossip/validate.go",
				"\tif t.validate == nil {\n\t\treturn Accept, nil\n",
				"\tif true {\n\t\treturn Accept, nil\n",
			}},
			Shows: "no honest peer wrote",
		}),
		mixed(Bug{
			Name: "range-off-by-one", Doc: "a range that starts a block loses its last byte",
			Edits: []Edit{{
				"unixfs/expand.go",
				"\t\tif end >= c.p.to {",
				"\t\tif end+1 >= c.p.to {",
			}},
			Shows: "bytes [0-9]+ to [0-9]+",
		}),
	})
}

// Find returns the mistake of that name.
func Find(name string) (Bug, bool) {
	for _, b := range All() {
		if b.Name == name {
			return b, true
		}
	}
	return Bug{}, false
}
