package main

// notes follow the table, and explain how each row was measured and where the libraries differ.
const notes = `- Each repetition runs in its own process, with the libraries in turn. It repeats the work for 0.3 s to warm up and for 0.3 s
  to measure, at least once each, and the median counts. That favours JIT compilers, so the last column compares first runs.
  Texts are compared with the trace's and every key is looked up; a difference fails the row.
- p2pnode hashes and signs its commits. Automerge hashes its changes and go-ds-crdt its blocks; no rival signs.
  "In memory" uses the largest possible commits. "Signed, and on disk" is a document of an offline node with a window of
  10 ms: up to 8,192 edits are unacknowledged, and the clock stops when all are in the synced database. The rivals write
  nothing to disk. Each edit is one transaction (` + "`transact`" + ` in Yjs, ` + "`commit`" + ` in Loro, ` + "`change`" + ` in Automerge), without listeners.
- To load, p2pnode reads the database of a newly opened node. The rivals have the bytes in memory: a Loro snapshot, a Yjs
  update in either encoding, Automerge's saved form.
- p2pnode's history is a bundle as a peer sends it, with commits of 100 edits; all hashes and signatures are checked.
  Loro's is one export of updates, Yjs's one update without deleted text, and Automerge's its saved form. For concurrent edits,
  p2pnode has a commit for each run that one author typed before the other saw it, signed wherever the author changes.
- Sizes are of documents typed with one transaction per edit; p2pnode's commits have 100 edits unless stated. The database's
  size counts keys and values. Yjs saves no deleted text.
- Memory is the growth from loading the document, after a garbage collection: Go's HeapAlloc for p2pnode, and heapUsed plus
  external (which includes arrayBuffers) for Yjs. Loro and Automerge run in WebAssembly, where only the growth of the RSS is
  visible, in steps of a page or more; no goal refers to them. In Node.js the figure is a tenth of that for ten documents.
- Catching up runs over an in-memory network in virtual time, so round trips count and computation does not. Each put was
  one commit, and the peers are already connected. go-ds-crdt gets the head's announcement at once and fetches with boxo's
  bitswap; p2pnode pulls from the peer.
- Puts write 64 bytes under new keys, and each writer waits for its acknowledgement. Both use go-ds-badger4 with the same
  options, synced or not; go-ds-crdt keeps its blocks there too. p2pnode signs each commit, and groups
  waiting puts into one. go-ds-crdt's batches hold 64 puts that the caller has collected.
- The rows about keys compare p2pnode with itself, once in each process. A version 1 document on a synced database gets keys
  of 12 bytes in no order, with values of 12 bytes, 1,000 to a commit. Putting includes closing, which writes a snapshot.
  Catching up includes the serving peer. The undo reverts one commit.
- The paste and the board are private documents of package ` + "`crdt/app`" + ` on an offline node with default settings. The clock
  stops when the edit is in the synced database. A board's edit types one character into a card's notes.
- The chat is a private document with a list of messages of three fields, which one device has written as a commit each. Yjs has
  them as one update of an array of maps. Each process opens it once from disk, p2pnode with its node, and the clock stops when
  the latest 50 messages are read. The peak is that of the whole process, which then reads all messages and closes.
- In the rich text, each mark and each keystroke is an edit of its own, and keystrokes jump around. p2pnode encrypts, signs
  and stores each in a node in memory; the rivals only encode it for peers. A wrong number of formatted runs fails the row.
`
