package node

import "fmt"

// Pause stops the node's networking until Resume, as an app should in the background. It closes all connections, refuses
// new ones, and stops local discovery, port mapping and new requests to routers and HTTP providers. Local calls work,
// documents are offline, and other calls wait or fail as in an outage. It fails for a node with Options.Host.
func (n *Node) Pause() error {
	err := n.life.Err()
	if err == nil && n.gate != nil {
		err = n.gate.Pause()
	}
	if err != nil {
		return fmt.Errorf("pause networking: %w", err)
	}
	return nil
}

// Resume ends a pause, and dials the former peers and the members of documents in the background. If it cannot reopen
// a port that the system has closed, it returns that error and resumes all the same.
func (n *Node) Resume() error {
	err := n.life.Err()
	if err == nil && n.gate != nil {
		err = n.gate.Resume()
	}
	if err != nil {
		return fmt.Errorf("resume networking: %w", err)
	}
	return nil
}

// notePause tells the parts that the host's gater does not stop.
func (n *Node) notePause(paused bool) {
	if docs, err := n.Docs(); err == nil {
		docs.SetPaused(paused)
	}
	n.relays.SetPaused(paused)
	if n.delegated != nil {
		n.delegated.SetPaused(paused)
	}
}
