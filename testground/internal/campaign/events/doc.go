// Package events tests every protocol of a node against every ordinary event of a network, in virtual time or on
// real sockets.
//
// Invariant: a protocol works within ten seconds of two peers having a usable connection, whatever happened before.
package events
