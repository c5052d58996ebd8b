// Package once runs a slow function a single time for all its callers.
//
// Invariant: no caller waits for a mutex while the function runs.
package once

import "sync"

// Value is sync.OnceValue for a function that waits for the network. Its other callers wait on a channel, since a
// goroutine that waits for a mutex stops the virtual time of a simulation.
func Value[T any](f func() T) func() T {
	result := sync.OnceValue(f)
	turn := make(chan struct{}, 1)
	return func() T {
		turn <- struct{}{}
		defer func() { <-turn }()
		return result()
	}
}
