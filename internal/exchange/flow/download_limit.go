package flow

import "time"

const (
	// The requests in flight may cover at least aheadTime at the limit, and at most aheadMax times that.
	aheadTime = 2 * time.Second
	aheadMax  = 16
	// limitSampleTime is the length of a sample of the download rate. Below enoughShare of the limit, more
	// requests are allowed.
	limitSampleTime = time.Second
	enoughShare     = 0.9
)

// DownloadLimit limits the bytes requested from all peers together, so that blocks do not queue up behind the download
// limit: they would fill buffers, and peers would take this side for slow. It grows while the rate stays below the
// limit. The zero DownloadLimit has no limit.
type DownloadLimit struct {
	limit   float64   // bytes/s; 0 is none
	ahead   float64   // bytes that may be requested at a time
	since   time.Time // of the current sample; zero if there is none
	bytes   int       // received in the current sample
	blocked bool      // a request was held back in the current sample
}

// Set changes the limit, in bytes/s; 0 is none.
func (l *DownloadLimit) Set(limit int64) {
	*l = DownloadLimit{limit: float64(limit), ahead: float64(limit) * aheadTime.Seconds()}
}

// Limited reports whether there is a limit.
func (l *DownloadLimit) Limited() bool { return l.limit > 0 }

// Takes returns how long size bytes need to pass the limit, or 0 if there is none.
func (l *DownloadLimit) Takes(size int) time.Duration {
	if l.limit == 0 {
		return 0
	}
	return time.Duration(float64(size) / l.limit * float64(time.Second))
}

// Credit returns how many bytes a peer may push unrequested: most, or less under a limit.
func (l *DownloadLimit) Credit(most int) int {
	if l.limit == 0 {
		return most
	}
	return int(min(float64(most), l.limit*aheadTime.Seconds()))
}

// Came records the arrival of size requested bytes.
func (l *DownloadLimit) Came(now time.Time, size int) {
	if l.limit == 0 {
		return
	}
	if l.since.IsZero() {
		l.since = now
		return
	}
	l.bytes += size
	l.adjust(now)
}

// adjust ends the current sample if it is long enough, and adapts ahead to its rate.
func (l *DownloadLimit) adjust(now time.Time) {
	span := now.Sub(l.since)
	if span < limitSampleTime {
		return
	}
	least := l.limit * aheadTime.Seconds()
	if rate := float64(l.bytes) / span.Seconds(); rate > enoughShare*l.limit {
		l.ahead = max(least, l.ahead*3/4)
	} else if l.blocked {
		l.ahead = min(2*l.ahead, aheadMax*least)
	}
	l.since, l.bytes, l.blocked = now, 0, false
}

// Reached reports whether further requests must wait, given the bytes already requested.
func (l *DownloadLimit) Reached(now time.Time, bytes int) bool {
	if l.limit == 0 {
		return false
	}
	if l.since.IsZero() && bytes > 0 {
		l.since = now
	}
	l.adjust(now)
	if float64(bytes) < l.ahead {
		return false
	}
	l.blocked = true
	return true
}
