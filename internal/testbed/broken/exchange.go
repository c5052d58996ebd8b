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
				"internal/exchange/swap/stall.go",
				"m.now, len(r.assigned) > 0, func()",
				"m.now, false, func()",
			}},
			Package: "internal/exchange/swap", Test: "TestChaos",
			Shows: "has no deadline",
		},
		mixed(Bug{
			Name: "want-not-retried", Doc: "requests to a disconnected peer go to no other",
			Tries: 6,
			Edits: []Edit{{
				"internal/exchange/swap/remote.go",
				"\tfor _, w := range inOrder(r.asked) {\n",
				"\tfor _, w := range inOrder(nil) {\n",
			}},
			Shows: "no answer",
		}),
		{
			Name: "have-for-ever", Doc: "a HAVE outlives a later DONT_HAVE",
			Edits: []Edit{{
				"internal/exchange/swap/receive.go",
				"\tif a.promised {\n\t\ta.failures++\n\t\tm.penalise(r)\n\t}\n\tasked :=",
				"\tif a.promised {\n\t\tw.note(r, m.now, saidHave)\n\t\tr.progress(m.now)\n\t\tm.release(w, r)\n\t\tm.requeue(w)\n\t\treturn\n\t}\n\tasked :=",
			}},
			Package: "internal/exchange/swap", Test: "TestHaveTakenBack",
			Shows: "asked again",
		},
		mixed(Bug{
			Name: "cancel-lost", Doc: "no CANCEL is sent",
			Edits: []Edit{{
				"internal/exchange/swap/want.go",
				"\t\tif a.r != from && a.isOnWantlist() {\n\t\t\tm.cancel(a.r, w.cid, a.again)\n\t\t}\n\t\tw.forget(a.r)\n",
				"\t\tw.forget(a.r)\n",
			}},
			Shows: "no fetch is running",
		}),
		{
			Name: "old-wantlist", Doc: "a reconnecting peer does not mark its wantlist as full",
			Edits: []Edit{{
				"internal/exchange/swap/outbox.go",
				"\tif s.Full {\n\t\tr.outbox.sentFull, r.outbox.needsFull = true, false\n\t\tm.queueFullWantlist(r)\n\t}\n",
				"\tr.outbox.sentFull, r.outbox.needsFull, s.Full = true, false, false\n",
			}},
			Package: "internal/exchange/swap", Test: "TestUnsentIsMadeUpFor",
			Shows: "the last message is",
		},
		mixed(Bug{
			Name: "dial-never-forgotten", Doc: "a failed dial counts as pending for ever",
			Seed: 4, Tries: 30,
			Edits: []Edit{{
				"internal/exchange/swap/providers.go",
				"\tdelete(m.dials, e.Peer)\n\tfor",
				"\tfor",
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
					"internal/exchange/swap/receive.go",
					"\tw := m.wantFrom(r, b.Cid())\n\tif w == nil {\n\t\tif m.ended",
					"\tw := m.wantFrom(r, b.Cid())\n\tif w == nil && len(r.assigned) == 1 {\n\t\tw = r.assigned[0]\n\t\tb = b.As(w.cid)\n\t}\n\tif w == nil {\n\t\tif m.ended",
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
