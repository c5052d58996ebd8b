package measure

// The series that the simulator records beside a scenario's own.
const (
	PeerOutRate     = "peer_out_bytes_per_s"
	PeerInRate      = "peer_in_bytes_per_s"
	PeerOutTotal    = "peer_link_out_bytes"
	PeerInTotal     = "peer_link_in_bytes"
	PeerConnections = "peer_connections"

	ProcessHeap = "process_heap_mb"
	ProcessCPU  = "process_cpu_s_per_s"
	ProcessWall = "process_wall_s_per_s"
)

// OfProcess reports whether a series is about the simulator's process, and so depends on the machine.
func OfProcess(name string) bool {
	return name == ProcessHeap || name == ProcessCPU || name == ProcessWall
}

// OfSimulator reports whether the simulator itself records a series.
func OfSimulator(name string) bool {
	switch name {
	case PeerOutRate, PeerInRate, PeerOutTotal, PeerInTotal, PeerConnections:
		return true
	}
	return OfProcess(name)
}
