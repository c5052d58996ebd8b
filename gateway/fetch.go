package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/nodecache"
)

// holdMax covers most responses. A hold keeps a whole DAG against eviction, with the leaves that are sent
// already, so the pace of a stranger must not decide how long it lasts.
const holdMax = 2 * time.Second

// arrivalRateMin is the rate in bytes/s at which an unfinished block keeps its request alive. Eight requests on a line of
// 64 kbit/s reach it.
const arrivalRateMin = 1000

// errStalled is the cause of a context that ended because a request went
// without progress for too long.
var errStalled = errors.New("no content within the time limit")

// errTooLarge means that a request has exceeded its limit of blocks or bytes.
var errTooLarge = errors.New("the content exceeds this gateway's limit for one response")

// errBusy means that the listings in progress have used up listingsSizeMax.
var errBusy = errors.New("too many concurrent listings of large directories: try again")

// fetch is the state of one request's retrieval: its limits, the blocks that it waits for, and its first failure. It
// travels in the request's context, since boxo passes nothing else down to the block store. It outlives the response
// only in goroutines that see the context end.
type fetch struct {
	url     *url.URL
	head    bool          // no body is sent
	offline bool          // only-if-cached
	ranges  string        // the Range header
	timeout time.Duration // without progress
	cancel  context.CancelCauseFunc
	timer   *time.Timer
	out     *response   // set before boxo gets the request; nil if only its header is wanted
	missed  atomic.Bool // a path was not found, and _redirects has not been read since

	blocksMax int           // blocks that a stream may carry
	sizeMax   int64         // bytes that a stream may carry
	listings  *atomic.Int64 // bytes of directory blocks, of all requests
	nodes     *nodecache.Cache
	holder    holder // the local getter, if it is one

	mu      sync.Mutex // guards the following fields
	bound   bound
	descent descent
	failed  error // the first reason why the request cannot succeed
	source  phaser
	meter   meter            // the source, if it is one
	metered int64            // its bytes at the last timeout
	ahead   block.Prefetcher // the source, if it is one
	sending *download        // the file that is being sent
	folder  folder           // the directory to list, if any
	asked   []cid.Cid        // requested from source, and not answered yet
	streams streamer         // the source, if it is one; nil once a file was announced
	aliases []alias          // the names that the request has resolved
	listed  int64            // bytes, this request's part of listings
	holds   []func()         // end its holds
	ended   bool
}

// holder is a getter that can keep a DAG from being collected.
type holder interface {
	Hold(root cid.Cid) (release func())
}

// phaser is a getter, or an error of one, that can describe the current phase of its search.
type phaser interface{ Phase() string }

// meter is a getter that counts the bytes from its peers, in finished and unfinished blocks.
type meter interface {
	Received() (finished, unfinished int64)
}

// streamer is a getter that fetches a file faster if it is told that the file will be read, whole or in part.
type streamer interface {
	Stream(root cid.Cid, whole bool)
}

// bound is the number of blocks and bytes that a request may still read, if it is limited.
type bound struct {
	limited   bool
	listing   bool // only directories count
	archive   bool // the response is a CAR, which has no depth limit
	blocks    int
	sizeBytes int64
}

type fetchKey struct{}

func (h *handler) newFetch(r *http.Request) (*fetch, context.Context) {
	o := &h.options
	ctx, cancel := context.WithCancelCause(r.Context())
	f := &fetch{
		url:       r.URL,
		head:      r.Method == http.MethodHead,
		offline:   onlyIfCached(r),
		ranges:    r.Header.Get("Range"),
		timeout:   o.RetrievalTimeout,
		cancel:    cancel,
		blocksMax: o.StreamBlocksMax,
		sizeMax:   o.StreamSizeMax,
		listings:  &h.listed,
		nodes:     h.backend.reader.nodes,
	}
	f.holder, _ = h.backend.screen.local.(holder)
	f.timer = time.AfterFunc(f.timeout, f.stall)
	return f, context.WithValue(ctx, fetchKey{}, f)
}

func fetchOf(ctx context.Context) *fetch {
	f, _ := ctx.Value(fetchKey{}).(*fetch)
	return f
}

// stall cancels a request that has made no progress. It first records the awaited block and the search's phase, because
// the source ends with the request, and boxo may answer before the source has returned its own error.
func (f *fetch) stall() {
	if f.isArriving() {
		f.timer.Reset(f.timeout)
		return
	}

	f.mu.Lock()
	source := f.source
	f.mu.Unlock()
	phase := ""
	if source != nil {
		phase = "out of time while " + source.Phase()
	}
	f.mu.Lock()
	if f.failed == nil && len(f.asked) > 0 {
		f.failed = &fetchError{cid: f.asked[0], phase: phase, stalled: f.timeout}
	}
	f.mu.Unlock()
	f.cancel(errStalled)
}

// isArriving reports whether a block is under way, and enough has come since the last call. On a slow line, one block
// takes longer than the timeout.
func (f *fetch) isArriving() bool {
	f.mu.Lock()
	source := f.meter
	f.mu.Unlock()
	if source == nil {
		return false
	}
	finished, unfinished := source.Received()

	f.mu.Lock()
	defer f.mu.Unlock()
	gained := finished + unfinished - f.metered
	f.metered += gained
	return !f.ended && unfinished > 0 && float64(gained) >= arrivalRateMin*f.timeout.Seconds()
}

// ask notes that the source is asked for c, until the returned function is called.
func (f *fetch) ask(c cid.Cid) (answered func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked = append(f.asked, c)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		i := slices.Index(f.asked, c)
		f.asked = slices.Delete(f.asked, i, i+1)
	}
}

// watch records the request's source, and its optional interfaces.
func (f *fetch) watch(source block.Getter) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.source, _ = source.(phaser)
	f.meter, _ = source.(meter)
	f.ahead, _ = source.(block.Prefetcher)
	f.streams, _ = source.(streamer)
	f.stream()
}

// prefetch tells the source which blocks are needed next.
func (f *fetch) prefetch(ctx context.Context, cids []cid.Cid) {
	f.mu.Lock()
	source := f.ahead
	f.mu.Unlock()
	if source != nil && len(cids) > 0 {
		source.Prefetch(ctx, cids...)
	}
}

// sends records the file that is being sent, so that rest can release its blocks.
func (f *fetch) sends(d *download) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sending = d
}

// hold keeps the DAG below c in the local store until the client pauses, and at most for holdMax.
// After that a block that was removed is fetched again.
func (f *fetch) hold(c cid.Cid) {
	if f.holder == nil {
		return
	}
	release := sync.OnceFunc(f.holder.Hold(c))

	f.mu.Lock()
	defer f.mu.Unlock()
	limit := time.AfterFunc(holdMax, release)
	f.holds = append(f.holds, release, func() { limit.Stop() })
}

// release ends the request's holds, and returns its share of listingsSizeMax.
func (f *fetch) release() {
	f.mu.Lock()
	holds := f.holds
	f.holds = nil
	f.listings.Add(-f.listed)
	f.listed = 0
	f.mu.Unlock()

	for _, end := range holds {
		end()
	}
}

// stream announces the file to the source, once both are known and the request is for the file's content. For a range
// with an explicit end, that is not worth a round trip. f.mu is held.
func (f *fetch) stream() {
	whole := f.ranges == "" || f.ranges == "bytes=0-"
	readsToEnd := whole || strings.HasSuffix(f.ranges, "-")
	if !f.bound.listing || f.streams == nil || !f.descent.file.Defined() || !readsToEnd {
		return
	}
	f.streams.Stream(f.descent.file, whole)
	f.streams = nil
}

func (f *fetch) end() {
	f.timer.Stop()
	f.cancel(nil)
	f.mu.Lock()
	f.ended = true
	f.mu.Unlock()
	f.release()
}

// limitStream bounds a response that could repeat blocks without end: a CAR if blocks is true, or else a TAR.
func (f *fetch) limitStream(blocks bool) {
	f.limit(bound{limited: true, archive: blocks, blocks: f.blocksMax, sizeBytes: f.sizeMax})
}

// limitListing bounds the directory blocks of a request. If its target is a directory, the listing is built in memory.
func (f *fetch) limitListing() {
	f.limit(bound{limited: true, listing: true, blocks: f.blocksMax, sizeBytes: listingSizeMax})
}

func (f *fetch) limit(b bound) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bound = b
	f.stream()
}

// spend counts a block that was read, and fails if the request has exceeded its bound.
func (f *fetch) spend(b block.Block) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.bound.limited || (f.bound.listing && !mayList(b, f.nodes)) {
		return nil
	}
	return f.charge(int64(b.Size()))
}

// spendLeaf is spend and descend for a leaf that is borrowed.
func (f *fetch) spendLeaf(c cid.Cid, size int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.descent.ahead, c)
	if !f.bound.limited || f.bound.listing {
		return nil
	}
	return f.charge(int64(size))
}

// charge counts one block of the given size against the bound. f.mu is held.
func (f *fetch) charge(size int64) error {
	if f.ended {
		return context.Canceled
	}
	f.bound.blocks--
	f.bound.sizeBytes -= size
	var err error
	if f.bound.blocks < 0 || f.bound.sizeBytes < 0 {
		err = errTooLarge
	} else if f.bound.listing {
		f.listed += size
		if f.listings.Add(size) > listingsSizeMax {
			err = errBusy
		}
	}
	if f.failed == nil {
		f.failed = err
	}
	return err
}

// descend tracks the depth of a block that was read, and fails if it is nested too deep.
func (f *fetch) descend(b block.Block) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.bound.archive {
		return nil
	}
	err := f.descent.enter(b, f.nodes, f.bound.limited && !f.bound.listing)
	if err == nil {
		f.stream()
	}
	if err != nil && f.failed == nil {
		f.failed = err
	}
	return err
}

// refused reports whether err means content that is available but exceeds the gateway's limits.
func refused(err error) bool { return errors.Is(err, errTooLarge) || errors.Is(err, errTooDeep) }

// failure returns the first reason why the request cannot succeed, such as an unavailable or refused block, or nil.
func (f *fetch) failure() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failed
}

// lost records that the source has failed to get c, and returns the error for boxo.
func (f *fetch) lost(ctx context.Context, c cid.Cid, err error) error {
	stalled := errors.Is(context.Cause(ctx), errStalled)
	if ctx.Err() != nil && !stalled {
		return err // the request has ended, so the block is not at fault
	}

	lost := &fetchError{cid: c, phase: phaseOf(err), cause: err}
	f.mu.Lock()
	defer f.mu.Unlock()
	if stalled {
		lost.stalled = f.timeout
	}

	// The first failure counts. But stall may have recorded this block without a phase, which err can supply.
	var noted *fetchError
	lacksPhase := errors.As(f.failed, &noted) && noted.phase == "" && noted.cid == c
	if f.failed == nil || lacksPhase {
		f.failed = lost
	}
	return lost
}

// phaseOf returns how far the search for a block got, according to the getter's error.
func phaseOf(err error) string {
	var p phaser
	if errors.As(err, &p) {
		return p.Phase()
	}
	if errors.Is(err, block.ErrNotFound) {
		return "not found"
	}
	return ""
}

// fetchError reports an unavailable block. It does not unwrap, because boxo would take a missing block for a missing
// path, and answer 404, follow _redirects, or prove the absence with a CAR.
type fetchError struct {
	cid     cid.Cid
	phase   string
	stalled time.Duration // 0 if the search ended by itself
	cause   error
}

func (e *fetchError) Error() string {
	what := "get block " + e.cid.String()
	if e.stalled > 0 {
		what += fmt.Sprintf(" within %s", e.stalled)
	}
	switch {
	case e.phase != "":
		return what + ": " + e.phase
	case e.stalled > 0:
		return what + ": timeout"
	}
	return what + ": " + e.cause.Error()
}
