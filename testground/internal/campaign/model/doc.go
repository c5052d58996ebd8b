// Package model tests the features of a node against each other. A seeded state machine drives an
// owner and a ticket holder on real repos, and a stranger beside them, over package fabric in
// virtual time. After each step it compares them with a model of what was acknowledged.
//
// It consists of tests alone, and uses the exported API of package node. It does not cover the
// commands, the control API or power loss.
//
// twins_test.go needs no model: it compares the answers of two nodes that differ only in their
// private content.
//
// A feature adds its rows to the table in operations_test.go. A new invariant also gets a seeded
// mistake in mistakes_test.go.
//
// Invariant: no verdict depends on the wall clock. The seed decides the steps, but not the order
// of goroutines, so a failure that is a race may need several replays.
package model
