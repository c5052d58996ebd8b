package broken

// mixed is the run by which most are found.
func mixed(b Bug) Bug {
	b.Scenario = "mixed-faults"
	if b.Peers == 0 {
		b.Peers = 14
	}
	if b.Seed == 0 {
		b.Seed = 1
	}
	return b
}

// wantBugs are mistakes in how blocks are asked for.
func wantBugs() []Bug {
	return []Bug{
		{
			Name: "deadline-dropped", Doc: "a request to a silent peer never times out",
			Edits: []Edit{{
				"internal/exchange/fetch/deadline.go",
				"\tcase !src.owes():\n",
				"\tcase !src.owes() || src.requests > 0:\n",
			}},
			Package: "internal/exchange/bitswap", Test: "TestChaos",
			Shows: "has no deadline",
		},
		mixed(Bug{
			Name: "want-not-retried", Doc: "requests to a disconnected peer go to no other",
			Tries: 6,
			Edits: []Edit{{
				"internal/exchange/fetch/source.go",
				"s.takeBack(r)",
				"s.end(r)",
			}},
			Shows: "no answer",
		}),
		{
			Name: "have-for-ever", Doc: "a HAVE outlives a later DONT_HAVE",
			Edits: []Edit{{
				"internal/exchange/fetch/answers.go",
				"\t\th.failures++\n\t\ts.penalise(src)\n",
				"\t\tstate = announced\n",
			}},
			Package: "internal/exchange/bitswap", Test: "TestHaveTakenBack",
			Shows: "asked again",
		},
		mixed(Bug{
			Name: "cancel-lost", Doc: "no CANCEL is sent",
			Edits: []Edit{{
				"internal/exchange/bitswap/wantlist.go",
				"\tcase e.isListed:\n\t\te.isDue = false\n\t\tr.change(e)\n",
				"",
			}},
			Shows: "no fetch is running",
		}),
		{
			Name: "old-wantlist", Doc: "a reconnecting peer does not mark its wantlist as full",
			Edits: []Edit{{
				"internal/exchange/bitswap/outbox.go",
				"\t\to.sentFull, o.needsFull, o.receipts = true, false, nil\n\t\tr.queueFullWantlist()\n",
				"\t\to.sentFull, o.needsFull, s.Full = true, false, false\n",
			}},
			Package: "internal/exchange/bitswap", Test: "TestUnsentIsMadeUpFor",
			Shows: "the last message is",
		},
		mixed(Bug{
			Name: "dial-never-forgotten", Doc: "a failed dial counts as pending for ever",
			Seed: 4, Tries: 30,
			Edits: []Edit{{
				"internal/exchange/fetch/lookup.go",
				"\tdelete(s.dials, e.Peer)\n",
				"",
			}},
			Shows: "no answer",
		}),
	}
}

// blockBugs are mistakes in what becomes of blocks and of those who wait for them.
func blockBugs() []Bug {
	return []Bug{
		mixed(Bug{
			Name: "block-unverified", Doc: "any bytes are accepted for the one awaited block",
			Edits: []Edit{
				{
					"block/block.go",
					"func (b Block) Cid() cid.Cid { return b.cid }\n",
					"func (b Block) Cid() cid.Cid { return b.cid }\n\nfunc (b Block) As(c cid.Cid) Block { return Block{cid: c, data: b.data} }\n",
				},
				{
					"internal/exchange/bitswap/receive.go",
					"\tc := b.Cid()\n",
					"\tif r.wantlist.entries[b.Cid()] == nil && len(r.wantlist.entries) == 1 {\n\t\tb = b.As(r.wantlist.inOrder()[0].cid)\n\t}\n\tc := b.Cid()\n",
				},
			},
			Shows: "wrong bytes|which no peer has",
		}),
		mixed(Bug{
			Name: "wakeup-lost", Doc: "the block writer is not woken",
			Edits: []Edit{{
				"exchange/session.go",
				"\tnotify.Send(x.saves)\n",
				"\t_ = notify.Send\n",
			}},
			Shows: "no answer|flush|blocks to store",
		}),
		mixed(Bug{
			Name: "queue-unbounded", Doc: "blocks stay in memory after they were stored",
			Edits: []Edit{{
				"exchange/save.go",
				"\t\tdelete(x.pending, b.Cid())\n",
				"",
			}},
			Shows: "blocks to store|pin .* is not complete", // what stays is found, and pinned, once the store has removed it
		}),
		mixed(Bug{
			Name: "session-leaked", Doc: "a finished fetch keeps its session",
			Edits: []Edit{{
				"exchange/session.go",
				"\tcontext.AfterFunc(ctx, s.close)\n",
				"",
			}},
			Shows: "sessions|no answer", // those that are left want what nobody needs, before what is needed
		}),
		mixed(Bug{
			Name: "stream-leaked", Doc: "each message opens a stream, and none is closed",
			Edits: []Edit{{"exchange/stream.go", "\tif s.stream != nil {", "\tif s.stream != nil && s.pool.ordered {"}}, // a new control stream would restart the peer
			Shows: "streams|was unavailable",                                                                            // or more than a peer accepts
		}),
		{
			Name: "close-ignored", Doc: "a channel that is closed before it was answered stays open",
			Edits: []Edit{{
				"internal/exchange/swarm/frames.go",
				"l := r.byTheirs(f.Channel); l != nil {",
				"l := r.byTheirs(f.Channel); l != nil && l.theirs.state == channelOpen {",
			}},
			Package: "internal/exchange/swarm", Test: "TestCloseOfPendingChannel",
			Shows: "still pending",
		},
	}
}
