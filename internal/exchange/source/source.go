// Package source tracks a peer that blocks are downloaded from, over either protocol: its pipeline
// depth, idle timeout and backoff. It does not choose blocks, and reads no clock.
//
// A Source is in one of three states:
//
//	      first block
//	New ──────────────→ Proven
//	│ ↑                  │ ↑      ↓ the idle timeout expires
//	↓ │                  ↓ │      ↑ the backoff ends, or it sends something after all
//	└─┴──── Stalled ─────┴─┘
//
// An Ask is one request in a protocol that answers cancels. The block or a miss ends it in any
// state, and so does a deadline in the last two:
//
//	       cancel                 "too late"
//	Sent ─────────→ Cancelling ──────────────→ Coming
//
// Invariants, which the Check methods verify:
//  1. A New source has delivered no block, and a Proven one has.
//  2. The timer runs while a source owes bytes or is Stalled.
//  3. An ask has a deadline of its own exactly when it was cancelled.
package source

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
)

// gapTimeoutMax bounds the idle timeout that a peer can earn by sending slowly.
const gapTimeoutMax = 10 * time.Second

// Limits that hold for both protocols.
const (
	// SizeUnknown is the size assumed for a leaf before any has arrived, and SizeMin the least that
	// is ever assumed, in bytes.
	SizeUnknown = 256 << 10
	SizeMin     = 64
	// DepthMin is the pipeline depth that no limit cuts: one block or slice arriving, and one behind it.
	DepthMin = 2
	// SavingMin is the time that moving a request to a faster peer must save.
	SavingMin = 20 * time.Millisecond
	// ReviewTime is how soon requests to bitswap peers are reconsidered, since their silence causes
	// no event.
	ReviewTime = 500 * time.Millisecond
	// Connected peers are asked on the off chance: GuessesMin at first, and GuessesMax in all.
	// Providers do not count.
	GuessesMin = 8
	GuessesMax = 64
	// PromiseTime is how long a peer that has announced a block may be too busy to send it. After that its
	// announcement stops counting: an honest peer serves every requester now and then.
	PromiseTime = 35 * time.Second
	// BanTime is how long a peer that sends wrong bytes is banned.
	BanTime = time.Hour
)

// NextSize updates an estimate of the block size with a block that has arrived.
func NextSize(estimate, size int) int { return max((3*estimate+size)/4, SizeMin) }

// Policy holds the times that differ between protocols.
type Policy struct {
	// A source may be silent for IdleTimeoutMin or IdleTrips round trips, whichever is longer.
	IdleTimeoutMin time.Duration
	IdleTrips      int
	// The backoff starts at BackoffMin and doubles with each stall in a row, up to BackoffMax.
	BackoffMin, BackoffMax time.Duration
}

// State is how far a source can be relied on.
type State uint8

// The states of a source.
const (
	New     State = iota // has delivered nothing yet
	Proven               // has delivered a block
	Stalled              // is asked for nothing until its backoff ends
)

// Source is a peer that is asked for blocks.
type Source struct {
	Window  flow.Window
	Near    bool        // exempt from the download limit
	Pending int         // estimated bytes that it owes
	Partial int         // bytes received of blocks that are not complete
	Timer   alarm.Alarm // see Watch

	Path     Path        // as of the last Survey
	Estimate func() Path // nil if only the machine's own round trips are known

	policy     Policy
	limit      *flow.Appetite
	state      State
	blocks     int           // delivered, ever
	backoff    time.Duration // of the last stall; 0 once it has made progress
	retryAt    time.Time
	heardAt    time.Time
	surveyedAt time.Time
	progressAt time.Time
	gap        time.Duration // its usual silence
}

// Make returns a New source whose bytes count against limit.
func Make(p Policy, limit *flow.Appetite) Source {
	return Source{policy: p, limit: limit, Window: flow.Window{Size: flow.WindowStart}}
}

// State returns the source's state.
func (s *Source) State() State { return s.state }

// IsStalled reports whether the state is Stalled.
func (s *Source) IsStalled() bool { return s.state == Stalled }

// OnProbation reports whether the source has made no progress since it last stalled.
func (s *Source) OnProbation() bool { return s.backoff > 0 }

// Blocks returns how many blocks the source has delivered.
func (s *Source) Blocks() int { return s.blocks }

// RetryAt returns when the backoff of a Stalled source ends.
func (s *Source) RetryAt() time.Time { return s.retryAt }

// HeardAt returns the time of the last sign of life.
func (s *Source) HeardAt() time.Time { return s.heardAt }

// ProgressAt returns when the source last sent something that it owed, or began to owe.
func (s *Source) ProgressAt() time.Time { return s.progressAt }

// IdleTimeout returns how long the source may be silent while it owes something.
func (s *Source) IdleTimeout() time.Duration {
	return max(s.policy.IdleTimeoutMin, s.Path.Delay, time.Duration(s.policy.IdleTrips)*s.Window.RTT, min(4*s.gap, gapTimeoutMax))
}

// Watch sets the timer: to the end of the backoff, or else, if the source owes anything, to its next
// deadline, which is timeLeft from now.
func (s *Source) Watch(alarms *alarm.Alarms, now time.Time, owes bool, timeLeft func() time.Duration) {
	switch {
	case s.IsStalled():
		alarms.Set(&s.Timer, s.RetryAt())
	case owes:
		left := timeLeft()
		if left <= 0 {
			left = time.Millisecond // or it could ring for ever within one step
		}
		alarms.Set(&s.Timer, now.Add(left))
	default:
		alarms.Stop(&s.Timer)
	}
}

// Finish estimates how long the source needs for its pending bytes and size more.
func (s *Source) Finish(size int) time.Duration { return s.Window.Finish(s.Pending + size) }

// TimeAtLimit returns the least time in which the download limit lets size bytes of the source pass.
func (s *Source) TimeAtLimit(size int) time.Duration {
	if s.Near {
		return 0
	}
	return s.limit.Takes(size)
}

// Expect starts the clocks of a source that owed nothing until now.
func (s *Source) Expect(now time.Time) { s.heardAt, s.progressAt = now, now }

// Heard records a sign of life.
func (s *Source) Heard(now time.Time) { s.heardAt = now }

// SampleGap counts the silence that ends now towards the source's idle timeout. It is for protocols without
// keepalives, where a busy peer shows only by sending slowly. Call it before Progress.
func (s *Source) SampleGap(now time.Time) { s.gap = (3*s.gap + now.Sub(s.progressAt)) / 4 }

// Progress records that the source has sent something that it owed, which ends any backoff.
func (s *Source) Progress(now time.Time) {
	s.progressAt, s.backoff = now, 0
	s.BecomeActive(now)
}

// Receiving counts size bytes of a block that is not complete yet.
func (s *Source) Receiving(now time.Time, size int) {
	s.Partial += size
	s.count(now, size)
}

// Delivered counts a whole block of size bytes, less the part that Receiving has counted.
func (s *Source) Delivered(now time.Time, size int) {
	counted := min(s.Partial, size)
	s.Partial -= counted
	s.count(now, size-counted)
	s.Window.Counted()
	s.blocks++
	if s.state == New {
		s.state = Proven
	}
}

func (s *Source) count(now time.Time, size int) {
	s.Window.Delivered(now, size)
	if !s.Near {
		s.limit.Came(now, size)
	}
}

// BecomeStalled starts a backoff and resets the window. The owner takes back the source's open requests.
func (s *Source) BecomeStalled(now time.Time, rng *rand.Rand) {
	s.backoff = max(s.policy.BackoffMin, backoff.Delay(s.backoff, s.policy.BackoffMax, 1))
	s.state, s.retryAt = Stalled, now.Add(Jitter(rng, s.backoff))
	s.Window.Size = flow.WindowStart
}

// BecomeActive returns a Stalled source to New or Proven.
func (s *Source) BecomeActive(now time.Time) {
	s.state, s.heardAt = New, now
	if s.blocks > 0 {
		s.state = Proven
	}
}

// Check returns an error if an invariant of the package is broken.
func (s *Source) Check() error {
	switch {
	case s.state != Stalled && (s.state == Proven) != (s.blocks > 0):
		return fmt.Errorf("source 1: state %d after %d blocks", s.state, s.blocks)
	case (s.state == Stalled || s.Pending > 0) && !s.Timer.IsSet():
		return fmt.Errorf("source 2: no timer in state %d with %d bytes owed", s.state, s.Pending)
	}
	return nil
}

// Jitter returns d give or take a quarter.
func Jitter(rng *rand.Rand, d time.Duration) time.Duration {
	return d*3/4 + time.Duration(rng.Int64N(int64(d/2)+1))
}
