package runner

import (
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
)

// Names in Versions.
const (
	revisionVersion = "revision"
	changedVersion  = "changed since the revision"
	raceVersion     = "race detector"
)

// versions returns the versions to record for a run of j.
func (c CLI) versions(j Job) map[string]string {
	v := Versions()
	if v[revisionVersion] == "" || j.Exact { // a deterministic run is built from the current source
		delete(v, changedVersion)
		maps.Copy(v, c.revision)
	}
	if sum := checksum(j.Values["latency"]); sum != "" {
		v["latency matrix"] = sum
	}
	return v
}

// Versions returns the versions of the simulated software and of its platform.
func Versions() map[string]string {
	v := map[string]string{
		"go": runtime.Version(), "system": runtime.GOOS + "/" + runtime.GOARCH, "processors": strconv.Itoa(runtime.GOMAXPROCS(0)),
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}
	shown := []string{"github.com/p2pnode/p2pnode", "github.com/ipfs/boxo", "github.com/libp2p/go-libp2p", "github.com/libp2p/go-libp2p-kad-dht", "github.com/libp2p/go-libp2p-pubsub"}
	for _, m := range append(info.Deps, &info.Main) {
		if slices.Contains(shown, m.Path) && m.Version != "(devel)" && m.Version != "" {
			v[m.Path] = m.Version
		}
	}
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			v[revisionVersion] = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			v[changedVersion] = "yes"
		case s.Key == "-race" && s.Value == "true":
			v[raceVersion] = "on"
		}
	}
	return v
}
