package swarm

import "slices"

// Fetches returns the IDs of the fetches of a DAG.
func (m *Machine) Fetches(key Key) []uint64 {
	if d := m.dags[key]; d != nil && d.fetch != nil {
		return slices.Clone(d.fetch.ids)
	}
	return nil
}
