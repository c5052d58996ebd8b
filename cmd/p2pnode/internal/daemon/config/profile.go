package config

import "github.com/p2pnode/p2pnode/unixfs/build"

func checkProfile(name string) (string, error) {
	p, err := build.ProfileByName(name)
	return p.Name, err
}

// AddProfile returns the setting profile parsed.
func (c *Config) AddProfile() build.Profile {
	p, _ := build.ProfileByName(c.Profile) // checked when set
	return p
}
