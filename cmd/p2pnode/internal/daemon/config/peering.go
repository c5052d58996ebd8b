package config

import (
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/peer"
)

// CheckPeering returns a member of the setting peering as a multiaddr with /p2p/ID. It takes a bare ID too.
func CheckPeering(text string) (string, error) {
	if id, err := peer.Decode(text); err == nil {
		return "/p2p/" + id.String(), nil
	}
	return checkPeerAddr(text)
}

// SavedPeering returns the setting peering as the file of the repo in dir has it, whatever the environment says.
func SavedPeering(dir string) ([]string, error) {
	path := filepath.Join(dir, fileName)
	file, err := readFile(path)
	if err != nil || file["peering"] == nil {
		return nil, err
	}
	c := Default()
	s, _ := c.Find("peering") // it is a setting
	if err := s.set(file["peering"]); err != nil {
		return nil, invalid("edit the file", "read %s: peering: %v", path, err)
	}
	return c.Peering, nil
}
