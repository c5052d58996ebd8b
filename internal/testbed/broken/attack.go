package broken

// strict is a run that fails where an attack reaches more than it may.
func strict(values ...string) map[string]string {
	set := map[string]string{"strict": "true"}
	for i := 0; i < len(values); i += 2 {
		set[values[i]] = values[i+1]
	}
	return set
}

// attackBugs are mistakes in who has a place in the table, and where records go.
func attackBugs() []Bug {
	return []Bug{
		{
			Name: "places-lost", Doc: "newcomers evict saved peers from the routing table",
			Edits: []Edit{ // either guard alone keeps the slots
				{"dht/table.go", "\t\tconst asked, replaceable = false, false\n", "\t\tconst asked, replaceable = false, true\n"},
				{"dht/refresh.go", "if d.refreshed.Load() != 0 {\n", "if false {\n"},
			},
			Scenario: "crowd-out", Peers: 60, Seed: 1, Set: strict("back", "3m"),
			Shows: "table_kept_share",
		},
		{
			Name: "crowd-unseen", Doc: "provider records go only to the nearest peers, despite a Sybil cluster",
			Edits: []Edit{{
				"dht/region.go",
				"\treturn r, r.crowdedBy(near)\n",
				"\treturn r, false\n",
			}},
			Scenario: "censor", Peers: 80, Seed: 1, Set: strict("attackers", "30"),
			Shows: "found_share",
		},
		{
			Name: "region-unasked", Doc: "a lookup asks only the nearest peers, despite a Sybil cluster",
			Edits: []Edit{{
				"dht/region.go",
				"\tif !crowded {\n\t\treturn false\n\t}\n\tvar tasks",
				"\tif !crowded || len(near) >= 0 {\n\t\treturn false\n\t}\n\tvar tasks",
			}},
			Scenario: "censor", Peers: 80, Seed: 1, Set: strict("attackers", "60"),
			Shows: "found_share",
		},
		{
			Name: "contacts-unused", Doc: "an eclipsed node does not try its saved peers",
			Edits:   []Edit{{"dht/region_crawl.go", "cr.dialKnown(ctx, d.contacts.list())", "cr.dialKnown(ctx, nil)"}},
			Package: "dht", Test: "TestCrowdFillsTable",
			Shows: "no honest peer",
		},
		{
			Name: "crowd-forgotten", Doc: "reproviding ignores a Sybil cluster",
			Edits: []Edit{{
				"dht/provide_send.go",
				"\tpeers, crowded := d.widen(ctx, c, it.name, peers)\n",
				"\tvar crowded *region\n\tif renewal, _ := d.journal.store.Has(ctx, doneKey(it.key)); !renewal {\n\t\tpeers, crowded = d.widen(ctx, c, it.name, peers)\n\t}\n",
			}},
			Scenario: "censor", Peers: 40, Seed: 1, Set: strict("attackers", "25", "hours", "50", "off", "true"),
			Shows: "found_share",
		},
	}
}

// judgeBugs are mistakes in what becomes of peers that send garbage, or too much.
func judgeBugs() []Bug {
	return []Bug{
		{
			Name: "fault-unheard", Doc: "malformed frames do not lower the peer score",
			Edits: []Edit{{
				"node/internal/host/p2phost/peerscore.go",
				"\tif k == fault.ExchangeJunk && j.mayBeLeftover() {\n",
				"\tif k == fault.ExchangeMalformed || (k == fault.ExchangeJunk && j.mayBeLeftover()) {\n",
			}},
			Scenario: "garbage", Peers: 20, Seed: 1, Set: strict("kind", "bitswap"),
			Shows: "sent_until_gone",
		},
		{
			Name: "forgery-unheard", Doc: "forged commits do not lower the peer score",
			Edits: []Edit{{
				"node/docs.go",
				"OnFault: n.scores.Report, ",
				"",
			}},
			Scenario: "garbage", Peers: 20, Seed: 1, Set: strict("kind", "commit"),
			Shows: "sent_until_gone",
		},
		{
			Name: "answers-unbounded", Doc: "a DHT response may hold any number of providers and peers",
			Edits: []Edit{{
				"dht/sender.go",
				"\ttruncateAnswer(answer)\n",
				"",
			}},
			Package: "dht", Test: "TestAnswersAreBounded",
			Shows: "providers of one answer count",
		},
		{
			Name: "quota-ignored", Doc: "one peer may fill the store of provider records",
			Edits: []Edit{{
				"dht/provider_store.go",
				"\tif !b.quota.take(name.BaseNamespace()) {\n\t\treturn nil\n\t}\n",
				"",
			}},
			Package: "dht", Test: "TestFloodOfRecords",
			Shows: "records are kept",
		},
		{
			Name: "standing-unread", Doc: "gossip ignores bans from other protocols",
			Edits: []Edit{{
				"gossip/score.go",
				"\t\tAppSpecificWeight: 1,\n",
				"\t\tAppSpecificWeight: 0,\n",
			}},
			Package: "gossip", Test: "TestMostThatIsEarned",
			Shows: "banned elsewhere",
		},
		{
			Name: "banned-let-in", Doc: "a banned peer may reconnect at once",
			Edits: []Edit{
				{"node/internal/host/peerscore/gater.go", "\tif g.book.Banned(c.RemotePeer()) {\n\t\treturn false, 0\n\t}\n", ""},
				{"node/internal/host/peerscore/gater.go", "\t\tif b.Banned(c.RemotePeer()) {\n\t\t\tclosing.Go(func() { _ = c.Close() }) // it ends in any case\n\t\t}\n", ""},
			},
			Scenario: "garbage", Peers: 20, Seed: 1, Set: strict(),
			Shows: "back_share",
		},
	}
}
