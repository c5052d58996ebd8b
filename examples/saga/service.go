package main

import (
	"maps"
	"slices"
	"sync"
)

// Service stands for a system outside the peers, such as an airline's API. A saga needs two things of it: calls may be
// repeated, and a cancellation also refuses a booking that arrives later.
type Service struct {
	name  string
	final bool // a booking cannot be cancelled

	mu    sync.Mutex
	free  int
	trips map[string]Outcome
}

// newServices returns the steps of a trip. There is one car.
func newServices() []*Service {
	steps := []*Service{{name: "flight", free: 9}, {name: "hotel", free: 9}, {name: "car", free: 1}, {name: "payment", free: 9, final: true}}
	for _, s := range steps {
		s.trips = make(map[string]Outcome)
	}
	return steps
}

// Book reports whether the trip has a booking afterwards.
func (s *Service) Book(trip string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trips[trip] == "" && s.free > 0 {
		s.trips[trip] = Booked
		s.free--
	}
	return s.trips[trip] == Booked
}

// Cancel reports whether the trip has no booking afterwards, and never will.
func (s *Service) Cancel(trip string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trips[trip] == Booked {
		if s.final {
			return false
		}
		s.free++
	}
	s.trips[trip] = Cancelled
	return true
}

// Bookings returns the trips that have one, sorted.
func (s *Service) Bookings() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.trips)), func(trip string) bool { return s.trips[trip] != Booked })
}
