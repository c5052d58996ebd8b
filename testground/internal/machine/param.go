package machine

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/bitrate"
)

// Param is a parameter of a scenario. Every one has a default.
type Param struct {
	Name    string
	Default string
	Doc     string
}

// commonParams are those of every scenario.
var commonParams = []Param{
	{"protocol", "swarm", "swarm: with bitswap for what the swarm lacks, as in a node; bitswap: that alone"},
	{"uplink", "50mbit", "bandwidth per peer; 0 is unlimited"},
	{"downlink", "50mbit", "bandwidth per peer; 0 is unlimited"},
	{"jitter", "5ms", "maximum random delay of a packet"},
	{"loss", "0", "fraction of packets lost; each costs a round trip"},
	{"drop", "0", "fraction of messages dropped"},
	{"skew", "0s", "maximum clock skew"},
	{"drift", "0", "maximum clock drift, parts per million"},
}

// AllParams lists a scenario's parameters and those that all have; its own come
// first, and may give another default.
func (s Scenario) AllParams() []Param {
	all := slices.Clone(s.Params)
	for _, p := range commonParams {
		if !slices.ContainsFunc(s.Params, func(o Param) bool { return o.Name == p.Name }) {
			all = append(all, p)
		}
	}
	return all
}

// Values returns the parameters of a run: the given ones, and the defaults of the others. An unknown one is an error.
func (s Scenario) Values(given map[string]string) (map[string]string, error) {
	values := make(map[string]string)
	var names []string
	for _, p := range s.AllParams() {
		values[p.Name] = p.Default
		names = append(names, p.Name)
	}
	for name, v := range given {
		if _, known := values[name]; !known {
			return nil, fmt.Errorf("run %s: no parameter %q; there are %s", s.Name, name, strings.Join(names, ", "))
		}
		values[name] = v
	}
	return values, nil
}

// read reads a parameter; its error is kept for the end of the run.
func read[T any](r *Run, name string, parse func(string) (T, error)) T {
	v, err := parse(r.values[name])
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("parameter %s: %w", name, err)
	}
	return v
}

// choice reads one of some words.
func choice[T any](r *Run, name string, words map[string]T) T {
	return read(r, name, func(s string) (T, error) {
		v, known := words[s]
		if !known {
			return v, fmt.Errorf("%q is none of %s", s, strings.Join(slices.Sorted(maps.Keys(words)), ", "))
		}
		return v, nil
	})
}

func (r *Run) int(name string) int {
	return read(r, name, func(s string) (int, error) {
		v, err := strconv.Atoi(s)
		if err == nil && v < 0 {
			err = fmt.Errorf("%d is negative", v)
		}
		return v, err
	})
}

func (r *Run) share(name string) float64 {
	return read(r, name, func(s string) (float64, error) {
		if number, is := strings.CutSuffix(s, "%"); is {
			s = strings.TrimSpace(number) + "e-2"
		}
		v, err := strconv.ParseFloat(s, 64)
		if err == nil && !(v >= 0 && v <= 1) {
			err = fmt.Errorf("%v is not between 0 and 1", v)
		}
		return v, err
	})
}

func (r *Run) duration(name string) time.Duration {
	return read(r, name, func(s string) (time.Duration, error) {
		d, err := time.ParseDuration(s)
		if err == nil && d < 0 {
			err = fmt.Errorf("%v is negative", d)
		}
		return d, err
	})
}

// rate reads a rate such as 20mbit, and returns bytes/s.
func (r *Run) rate(name string) float64 { return float64(read(r, name, bitrate.ParseBits)) / 8 }
