package env

import (
	"time"

	"github.com/p2pnode/p2pnode/control"
)

// DescribeLag says how a following pin is behind.
func DescribeLag(p control.Pin) string {
	behind := "behind since " + p.Behind.Local().Format(time.DateTime)
	switch {
	case p.Newest == "":
		return "no longer following: " + p.Problem
	case p.Problem == "":
		return behind + ", fetching " + p.Newest
	}
	return behind + ", without " + p.Newest + ": " + p.Problem
}
