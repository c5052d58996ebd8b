package exchange

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// Limits on the resources that strangers, or a fast network, can use.
const (
	inputsMax = 1024 // events that wait for the engine
	// readersMax is how many streams of a peer are read at a time. Others wait for up to turnTime instead of being
	// reset, because boxo opens a stream for every few blocks and never resends the blocks of a reset one.
	// streamsMax exceeds the number of streams that our open wants can cause.
	readersMax = 32
	streamsMax = 1024 // inbound streams of a peer that may be open
	turnTime   = time.Minute
	smallMax   = 16 << 10 // bytes up to which a message is not large
	hashersMin = 2        // hashing goroutines, however few cores there are
	hashersMax = 8        // hashing goroutines, however many cores there are
	// batchGapMax is the longest wait for the next leaf of a batch. Leaves of 1 MiB come that fast from 70 MB/s.
	batchGapMax = 15 * time.Millisecond
	// batchLeafMin is the smallest leaf in bytes that waits for others. A timer would outlast the hash of a smaller one.
	batchLeafMin = 256 << 10
	waitersMax   = 1 << 17

	// answerTime is how long a connected peer may take to react: to a new stream, to a ping, and
	// within a message. Beyond that, a stranger's message must move at messageRateMin.
	answerTime     = 10 * time.Second
	messageRateMin = 100_000 / 8 // bytes/s: boxo goes on sending at 100 kbit/s

	// entryRateMax and entryBurst limit the wants and presences that are read from a peer.
	entryRateMax = 50_000 // per second
	entryBurst   = 2 * wire.EntriesMax

	// leafRateMax and leafBurst bound how many leaves the frames of a peer may name.
	leafRateMax  = 1 << 20 // per second
	leafBurst    = 2 * skeleton.LeavesMax
	openLeaves   = 1000 // the cost of an Open in leaves, as it may walk a DAG in the store
	answerLeaves = 10   // that of a description or a patch

	// nodesSize is about how many bytes of nodes go into a frame, which a lost connection takes with it.
	nodesSize = 32 << 10
	// controlSize is the size assumed for control frames when their write deadline is computed.
	controlSize = 64 << 10
	// rejoinDelay is how long a swarm peer is left alone after its control stream broke.
	rejoinDelay = time.Second

	// servingSizeMax limits the bytes of replies in flight. A write that has timed out counts only against peers that
	// have lost a reply.
	servingSizeMax = 64 << 20
	// dialsMax limits concurrent dials to providers. It is high, so that providers which have left delay no live one.
	dialsMax = 64

	dialTime  = 15 * time.Second
	findTime  = 45 * time.Second // for one search for providers
	flushTime = 10 * time.Second // for storing the queued blocks when Run ends

	putsMax       = 4       // Puts under way
	putSizeMax    = 8 << 20 // bytes in one Put
	putBlocksMax  = 1024
	bannedMax     = 4096 // peers
	addrTime      = 10 * time.Minute
	progressEvery = 20 * time.Millisecond // minimum time between two progress reports of an inbound message
	// savedMax is the number of stored blocks whose CIDs are remembered. It must outlast the moment between a caller's
	// look into the store and its Get, in which each Put may end a few times. A miss only fetches the block again.
	savedMax = 4 * putsMax * putBlocksMax
	// An inbound message is accounted for after stepSize bytes, or after stepTime, so that a slow sender does not seem silent.
	stepSize = 32 << 10
	stepTime = 100 * time.Millisecond
	// pieceSize is the most of an outbound message that is written at a time. With its 12-byte header it is yamux's
	// largest frame, which is exactly four TLS records.
	pieceSize = 64<<10 - 12

	// paceSize is how much of a message moves at a time under a limit, and paceBurst is how long unused bandwidth
	// may be saved up.
	paceSize  = 8 << 10
	paceBurst = 50 * time.Millisecond
	// brakeBurst is paceBurst for the brake, where a burst goes straight into the queue.
	brakeBurst = 10 * time.Millisecond
	// waitingEvery is how often the engine is told that a peer is held up by this side's limit, and is not silent.
	waitingEvery = 500 * time.Millisecond
)

// The connection manager's tag for a peer that has delivered blocks.
const (
	connTag   = "exchange"
	connValue = 20
)

// The connection manager's tag for a peer that was just served over bitswap, and its decay per minute. Helia
// neither redials nor asks again if it is trimmed in the middle of a download.
const (
	servedTag   = "exchange-served"
	servedValue = 15
	servedDecay = 5
)

// timeFor returns how long size bytes of a message may take.
func timeFor(size int) time.Duration {
	return answerTime + time.Duration(size)*time.Second/messageRateMin
}
