package deploy_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

type composeFile struct {
	Name              string
	Services          map[string]composeService
	Volumes, Networks map[string]any
}

type composeService struct {
	Image string
	Build struct{ Context, Dockerfile string }

	Command     []string
	Volumes     []string
	Networks    []string
	NetworkMode string `yaml:"network_mode"`
	Ports       []string
	Profiles    []string
	EnvFile     []string `yaml:"env_file"` // Compose 1.29 has no long form
	ReadOnly    bool     `yaml:"read_only"`
	CapDrop     []string `yaml:"cap_drop"`
	MemLimit    string   `yaml:"mem_limit"`

	Environment map[string]string
}

// checkMember wants a member of ipfs-cluster beside its own peer, whose RPC nobody else reaches.
func checkMember(t *testing.T, file composeFile, name string) {
	t.Helper()
	s, storeName := file.Services[name], strings.Replace(name, "member", "store", 1)
	store := file.Services[storeName]
	if s.NetworkMode != "service:"+storeName || !slices.Equal(s.Profiles, store.Profiles) || len(s.Ports)+len(store.Ports) > 0 {
		t.Errorf("%s is not alone with %s: %+v", name, storeName, s)
	}
	if !strings.Contains(strings.Join(store.Command, " "), "--kubo-api "+privateRPC) {
		t.Errorf("%s has no RPC at %s: %v", storeName, privateRPC, store.Command)
	}
	if _, declared := file.Volumes[name]; !declared || !slices.Equal(s.Volumes, []string{name + ":/data/ipfs-cluster"}) {
		t.Errorf("%s: volumes %v", name, s.Volumes)
	}
	if len(s.EnvFile) != 1 || !slices.Contains(strings.Fields(read(t, ".gitignore")), s.EnvFile[0]) {
		t.Errorf("%s: its secret must be ignored by git: %+v", name, s.EnvFile)
	}
}

func TestCompose(t *testing.T) {
	file := decode[composeFile](t, "compose.yaml", read(t, "compose.yaml"))[0]
	if len(file.Services) != 11 {
		t.Errorf("%d services, want 3 to join by, peers, a gateway, and 3 pairs for ipfs-cluster", len(file.Services))
	}
	if file.Name != "" || !slices.Contains(strings.Fields(read(t, ".env")), "COMPOSE_PROJECT_NAME=p2pnode") {
		t.Error("the project's name, which its volumes bear, must be p2pnode, and Compose 1.29 takes it only from .env")
	}
	used := make(map[string]bool)
	checked := make(map[string]bool) // a check starts the program several times
	for name, s := range file.Services {
		if !s.ReadOnly || !slices.Contains(s.CapDrop, "ALL") {
			t.Errorf("%s may do more than it needs", name)
		}
		checkMemory(t, name, s.Environment["GOMEMLIMIT"], s.MemLimit)
		if strings.HasPrefix(name, "member-") {
			checkMember(t, file, name)
			used[name] = true
			continue
		}
		if command := strings.Join(s.Command, " "); !checked[command] {
			checked[command] = true
			checkArgs(t, name, s.Command)
		}
		if s.Image != image || s.Build.Context != ".." || s.Build.Dockerfile != "deploy/Containerfile" {
			t.Errorf("%s: image %q, built by %+v", name, s.Image, s.Build)
		}
		for _, v := range s.Volumes {
			volume, at, named := strings.Cut(v, ":")
			if !named {
				volume, at = "", v
			}
			if _, declared := file.Volumes[volume]; named && !declared {
				t.Errorf("%s: no volume %q", name, volume)
			}
			if at != last(t, "VOLUME") || volume != "" && used[volume] {
				t.Errorf("%s: volume %s is not where the repo is, or somebody else's", name, v)
			}
			used[volume] = true
		}
		for _, n := range s.Networks {
			if _, declared := file.Networks[n]; !declared {
				t.Errorf("%s: no network %q", name, n)
			}
		}
		if len(s.Volumes) != 1 || len(s.Networks) != 1 {
			t.Errorf("%s: %d volumes, %d networks", name, len(s.Volumes), len(s.Networks))
		}
		for _, p := range s.Ports {
			want := fmt.Sprintf("127.0.0.1:8080:%d", listensOn(s.Command, "--gateway"))
			if p != want || !slices.Contains(exposed(t), "8080/tcp") {
				t.Errorf("%s publishes %s, want %s", name, p, want)
			}
		}
		// Peers wait for addresses; those whose addresses they are do not.
		joins := !strings.HasPrefix(name, "bootstrap-")
		if len(s.EnvFile) != 1 || s.EnvFile[0] != "bootstrap.env" || joins != (len(s.Profiles) == 1) {
			t.Errorf("%s: env_file %v, profiles %v", name, s.EnvFile, s.Profiles)
		}
	}
	for volume := range file.Volumes {
		if !used[volume] {
			t.Errorf("nobody uses the volume %s", volume)
		}
	}
	if len(file.Services["gateway"].Ports) != 1 || len(file.Services["peer"].Ports) != 0 {
		t.Error("one gateway is to be published, and no peer, of which there may be many")
	}
}
