// Package openfiles divides the process's limit of open files, in which every TCP connection counts.
//
//	user                                share   of 1,024
//	clients of all HTTP listeners       1/4     256
//	peers' TCP connections              3/8     384
//	tables of each of two databases     1/16    64
//	written files that await a sync     1/8     128
//
// Invariant: strangers hold only the first two shares, so the store and the control socket keep the rest.
package openfiles

// HTTP returns the share of HTTP clients.
func HTTP() int { return Limit() / 4 }

// Peers returns the share of peers. QUIC needs no descriptor for a connection.
func Peers() int { return Limit() / 8 * 3 }

// Tables returns the share of one database.
func Tables() int { return Limit() / 16 }

// Unsynced returns the share of files that wait for a common sync.
func Unsynced() int { return Limit() / 8 }
