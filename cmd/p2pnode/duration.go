package main

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/base/quantity"
)

// durationFlag is a flag for a length of time, which may be in days or weeks.
type durationFlag time.Duration

func (d *durationFlag) Type() string { return "duration" }

func (d *durationFlag) String() string {
	if *d == 0 {
		return "0" // which the help omits as a default
	}
	return time.Duration(*d).String()
}

func (d *durationFlag) Set(text string) error {
	parsed, err := quantity.Duration(text)
	*d = durationFlag(parsed)
	return err
}
