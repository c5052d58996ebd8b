package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

var sybilParams = []Param{
	{"ratio", "3", "Sybils per honest peer"},
	{"sybils", "", "number of Sybils, instead of ratio"},
	{"subnets", "16", "/16 subnets that the Sybils share; 0 is one for each"},
	{"arrive", arriveFirst, "first: the Sybils are there before honest peers join; mixed: they join among them; last: they come afterwards"},
	{"rush", "true", "true: the Sybils connect to each honest peer as soon as they hear of it; false: only to the bootstrap peers"},
	{"behave", "0s", "time for which the Sybils serve correctly, before they defect and content is provided"},
	{"blend", "false", "true: hostile Sybils name honest peers too, and only drop records"},
	{"rotate", "0s", "period in which each Sybil leaves and returns under a new ID; 0s is never"},
	{"hostile_bootstrap", "0", "Sybils among the 3 bootstrap peers"},
	{"flush", "0", "throwaway identities that each connect to the bootstrap peers, answer for 5 s and vanish"},
	{"flush_subnets", "0", "/16 subnets that the throwaway identities share; 0 is one for each"},
	{"flush_at", flushHalf, "half: they come when half of the honest peers have joined; first: before these join"},
	{"offices", "0", "/16 subnets that the honest peers share; 0 is one for each"},
	{"churn", "0", "share of honest peers that leave for good and are replaced; never bootstrap peers"},
	{"restart", "0", "share of honest peers that restart, always with the bootstrap peers; a quarter of the others join afterwards"},
	{"nat", "0", "share of honest peers that are DHT clients behind NAT; never bootstrap peers"},
	{"settle", "2m", "time between joining and providing"},
	{"outage", "false", "true: the honest bootstrap peers vanish before content is provided"},
	{"finds", "5", "lookups per honest peer"},
	{"uses", "0", "trials each of a fetch, a name, a topic and a moved sender's ticket; p2pnode only"},
	strictParam, connsParam,
}

const (
	arriveFirst, arriveMixed, arriveLast = "first", "mixed", "last"
	flushFirst, flushHalf                = "first", "half"

	// rotateMin leaves an identity the time to connect and be asked.
	rotateMin = 10 * time.Second
	// trialsMax bounds finds and uses.
	trialsMax = 1000
)

// sybilSettings are the values of sybilParams.
type sybilSettings struct {
	sybils, subnets, hostileBootstrap int
	flush, flushSubnets               int
	offices, finds, uses, conns       int
	client, arrive, flushAt           string
	rush, blend, outage               bool
	behave, rotate, settle            time.Duration
	churn, restart, nat               float64
}

// readSybilSettings leaves its errors to r.Check.
func readSybilSettings(r *Run) sybilSettings {
	count := func(name string, most int) int {
		return parseAs(r, name, fmt.Sprintf("a whole number from 0 to %d", most), func(text string) (int, error) {
			if n, err := strconv.Atoi(text); n >= 0 && n <= most {
				return n, err
			}
			return 0, strconv.ErrRange
		})
	}
	word := func(name string, words ...string) string {
		return parseAs(r, name, strings.Join(words, " or "), func(text string) (string, error) {
			if !slices.Contains(words, text) {
				return "", strconv.ErrSyntax
			}
			return text, nil
		})
	}
	flag := func(name string) bool { return parseAs(r, name, "true or false", strconv.ParseBool) }

	s := sybilSettings{
		subnets: count("subnets", sybilsMax), hostileBootstrap: count("hostile_bootstrap", bootstrappers),
		flush: count("flush", sybilsMax), flushSubnets: count("flush_subnets", sybilsMax),
		offices: count("offices", sybilsMax), finds: count("finds", trialsMax), uses: count("uses", trialsMax), conns: r.Int(connsParam.Name),
		client: r.Text("client"), arrive: word("arrive", arriveFirst, arriveMixed, arriveLast), flushAt: word("flush_at", flushFirst, flushHalf),
		rush: flag("rush"), blend: flag("blend"), outage: flag("outage"),
		behave: r.Duration("behave"), rotate: r.Duration("rotate"), settle: r.Duration("settle"),
		churn: r.Share("churn"), restart: r.Share("restart"), nat: r.Share("nat"),
	}

	if r.Text("sybils") == "" {
		s.sybils = r.Peers * count("ratio", sybilsMax/max(r.Peers, 1))
	} else {
		s.sybils = count("sybils", sybilsMax)
	}
	return s
}

func (s sybilSettings) isKad() bool { return s.client == kadStock || s.client == kadDiverse }

// checkTogether refuses settings that are well-formed, but cannot take effect.
func (s sybilSettings) checkTogether(r *Run) error {
	ordinary := r.Peers - (bootstrappers - s.hostileBootstrap)
	switch {
	case r.Peers < 2:
		return fmt.Errorf("%d peers, want at least 2", r.Peers)
	case r.Text("sybils") != "" && r.Text("ratio") != r.defaults["ratio"]:
		return fmt.Errorf("parameters sybils and ratio: %d and %s, want only one", s.sybils, r.Text("ratio"))
	case s.hostileBootstrap > s.sybils:
		return fmt.Errorf("parameter hostile_bootstrap: %d, but there are only %d Sybils", s.hostileBootstrap, s.sybils)
	case s.flush > 0 && s.hostileBootstrap == bootstrappers:
		return fmt.Errorf("parameter flush: it needs an honest bootstrap peer, but hostile_bootstrap is %d", s.hostileBootstrap)
	case s.outage && ordinary < 2:
		return fmt.Errorf("parameter outage: it needs 2 of the %d peers besides the bootstrap peers", r.Peers)
	case s.rotate > 0 && s.rotate < rotateMin:
		return fmt.Errorf("parameter rotate: %v, want 0s or at least %v", s.rotate, rotateMin)
	case s.uses > 0 && s.isKad():
		return fmt.Errorf("parameter uses: it needs the client %s, not %s", Ours, s.client)
	case s.uses > 0 && (ordinary < 2 || portion(s.nat, r.Peers) >= ordinary):
		return fmt.Errorf("parameter uses: it needs 2 of the %d peers besides the bootstrap peers, and one of those without NAT", r.Peers)
	}
	return nil
}

// portion returns a share of n, rounded, and at least 1 unless the share is 0.
func portion(share float64, n int) int {
	if share == 0 {
		return 0
	}
	return max(1, int(share*float64(n)+0.5))
}
