// Command kubo prints Kubo's configurations as JSON, by name: "default", one for each profile, and "every key".
// The tests of import-kubo read them.
//
// Its module pins Kubo with the dependencies of its release, and also builds the program ipfs.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"reflect"
	"strings"

	"github.com/ipfs/kubo/config"
	"github.com/ipfs/kubo/core/coreiface/options"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	identity, err := config.CreateIdentity(io.Discard, []options.KeyGenerateOption{options.Key.Type(options.Ed25519Key)})
	if err != nil {
		return fmt.Errorf("create identity: %w", err)
	}

	profiles := maps.Clone(config.Profiles)
	profiles["default"] = config.Profile{Transform: func(*config.Config) error { return nil }}
	configs := make(map[string]leaves)
	for name, profile := range profiles {
		configs[name], err = leavesOf(identity, profile)
		if err != nil {
			return fmt.Errorf("apply profile %s: %w", name, err)
		}
	}

	configs["every key"] = maps.Clone(configs["default"])
	configs["every key"].fill("", reflect.TypeFor[config.Config]())
	return json.NewEncoder(os.Stdout).Encode(configs)
}

// leaves is a configuration by the paths of its keys, whose parts are joined by a slash: names may have dots.
type leaves map[string]any

// leavesOf returns the configuration of a new repo with a profile.
func leavesOf(identity config.Identity, profile config.Profile) (leaves, error) {
	c, err := config.InitWithIdentity(identity)
	if err != nil {
		return nil, err
	}
	if err := profile.Transform(c); err != nil {
		return nil, err
	}
	tree, err := config.ToMap(c)
	if err != nil {
		return nil, err
	}

	all := make(leaves)
	all.add("", tree)
	return all, nil
}

// add adds the values of a tree, except for empty ones.
func (l leaves) add(prefix string, tree map[string]any) {
	for name, v := range tree {
		if branch, ok := v.(map[string]any); ok {
			l.add(prefix+name+"/", branch)
		} else if text := fmt.Sprint(v); v != nil && text != "" && text != "[]" {
			l[prefix+name] = v
		}
	}
}

// fill gives a value to each key of a type that has none, which includes those that ipfs init leaves out.
func (l leaves) fill(key string, typ reflect.Type) {
	if typ.Kind() == reflect.Pointer {
		typ = typ.Elem()
	}
	isSection := typ.Kind() == reflect.Struct && !reflect.PointerTo(typ).Implements(reflect.TypeFor[json.Unmarshaler]())
	switch {
	case l[key] != nil:
	case isSection:
		for field := range typ.Fields() {
			if field.IsExported() {
				l.fill(strings.TrimPrefix(key+"/"+field.Name, "/"), field.Type)
			}
		}
	case key == "Peering/Peers":
		l[key] = []any{map[string]any{"ID": l["Identity/PeerID"]}}
	case typ.Kind() == reflect.Map:
		l[key+"/example"] = "example"
	case typ.Kind() == reflect.Slice:
		l[key] = []any{"/ip4/192.0.2.0/ipcidr/24"}
	case typ.Kind() == reflect.Bool, typ == reflect.TypeFor[config.Flag]():
		l[key] = true
	default:
		l[key] = 7.0
	}
}
