// Package growth tests that an operation's cost follows its own work, and not the size of the repo.
//
// costs.txt lists every route with the kinds of content that its cost may depend on. TestGrowth runs that table while
// one kind after the other grows tenfold, and counts reads and allocations. TestFullRepo measures a real daemon beside a
// million files: see the campaign "growth".
package growth
