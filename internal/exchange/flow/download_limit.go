package flow

import "time"

const (
	// The requests in flight may cover at least aheadTime at the limit, and at most aheadMax times that.
	aheadTime = 2 * time.Second
	aheadMax  = 16
	// appetiteTime is the length of a sample of the download rate. Below enoughShare of the limit, more
	// requests are allowed.
	appetiteTime = time.Second
	enoughShare  = 0.9
)

// Appetite limits the bytes requested from all peers together, so that blocks do not queue up behind the download
// limit: they would fill buffers, and peers would take this side for slow. It grows while the rate stays below the
// limit. The zero Appetite has no limit.
type Appetite struct {
	limit   float64   // bytes/s; 0 is none
	ahead   float64   // bytes that may be requested at a time
	since   time.Time // of the current sample; zero if there is none
	bytes   int       // received in the current sample
	blocked bool      // a request was held back in the current sample
}

// Set changes the limit, in bytes/s; 0 is none.
func (a *Appetite) Set(limit int64) {
	*a = Appetite{limit: float64(limit), ahead: float64(limit) * aheadTime.Seconds()}
}

// Limited reports whether there is a limit.
func (a *Appetite) Limited() bool { return a.limit > 0 }

// Takes returns how long size bytes need to pass the limit, or 0 if there is none.
func (a *Appetite) Takes(size int) time.Duration {
	if a.limit == 0 {
		return 0
	}
	return time.Duration(float64(size) / a.limit * float64(time.Second))
}

// Credit returns how many bytes a peer may push unrequested: most, or less under a limit.
func (a *Appetite) Credit(most int) int {
	if a.limit == 0 {
		return most
	}
	return int(min(float64(most), a.limit*aheadTime.Seconds()))
}

// Came records the arrival of size requested bytes.
func (a *Appetite) Came(now time.Time, size int) {
	if a.limit == 0 {
		return
	}
	if a.since.IsZero() {
		a.since = now
		return
	}
	a.bytes += size
	a.adjust(now)
}

// adjust ends the current sample if it is long enough, and adapts ahead to its rate.
func (a *Appetite) adjust(now time.Time) {
	span := now.Sub(a.since)
	if span < appetiteTime {
		return
	}
	least := a.limit * aheadTime.Seconds()
	if rate := float64(a.bytes) / span.Seconds(); rate > enoughShare*a.limit {
		a.ahead = max(least, a.ahead*3/4)
	} else if a.blocked {
		a.ahead = min(2*a.ahead, aheadMax*least)
	}
	a.since, a.bytes, a.blocked = now, 0, false
}

// Sated reports whether further requests must wait, given the bytes already requested.
func (a *Appetite) Sated(now time.Time, bytes int) bool {
	if a.limit == 0 {
		return false
	}
	if a.since.IsZero() && bytes > 0 {
		a.since = now
	}
	a.adjust(now)
	if float64(bytes) < a.ahead {
		return false
	}
	a.blocked = true
	return true
}
