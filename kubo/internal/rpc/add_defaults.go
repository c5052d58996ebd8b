package rpc

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/quantity"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// AddDefaults stand for Kubo's Import settings. Each is OPTION=VALUE, and applies unless a call of add has that option.
// As in Kubo, a call cannot choose hamt-threshold and hamt-estimation, which decide when a folder is sharded.
type AddDefaults []string

// Profile returns the profile of a call without options.
func (d AddDefaults) Profile() (build.Profile, error) {
	return d.profileFor(options{"preserve-mode": nil, "preserve-mtime": nil, "mode": nil, "mtime": nil})
}

// profileFor returns the profile by which one call of add builds its DAG, and which thus decides the CIDs. The options
// that the call has set override the defaults.
func (d AddDefaults) profileFor(given options) (p build.Profile, _ error) {
	o, err := d.parse()
	if err != nil {
		return p, err
	}
	for name, v := range given {
		isSet := v != nil && v != ""
		if isSet || o[name] == nil {
			o[name] = v
		}
	}
	if p, err = profileOf(o); err != nil {
		return p, err
	}
	size, err := quantity.Size(o.text("hamt-threshold", strconv.Itoa(p.ShardSize)))
	if err != nil || size < 1 || size > block.SizeMax/2 {
		return p, fmt.Errorf("hamt-threshold must be between 1 and %d bytes", block.SizeMax/2)
	}
	estimation := o.text("hamt-estimation", "links")
	if estimation != "links" && estimation != "block" {
		return p, errors.New("hamt-estimation must be links or block")
	}
	p.ShardSize, p.ShardByLinks = int(size), estimation == "links"
	return p, nil
}

func (d AddDefaults) parse() (options, error) {
	row := command{bools: "raw-leaves", ints: "cid-version max-file-links max-hamt-fanout", texts: "hash chunker hamt-threshold hamt-estimation"}
	known, query := strings.Fields(row.bools+" "+row.ints+" "+row.texts), make(url.Values)
	for _, text := range d {
		name, value, _ := strings.Cut(text, "=")
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("%q is not OPTION=VALUE for one of %s", text, strings.Join(known, ", "))
		}
		query.Set(name, value)
	}
	return parseOptions(query, row)
}
