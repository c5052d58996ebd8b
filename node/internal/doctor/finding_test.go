package doctor

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/ticketaddr"
)

// Only ok, warning and problem rate a finding, so none is OK with a remedy, or needs action without one.
func TestOnlyConstructorsRateFindings(t *testing.T) {
	files, _ := filepath.Glob("*.go") // the pattern is valid
	set := token.NewFileSet()
	for _, name := range files {
		if name == "finding.go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(set, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			if bypassesConstructors(n) {
				t.Errorf("%s: use ok, or warning or problem with a remedy", set.Position(n.Pos()))
			}
		}
	}
}

func bypassesConstructors(n ast.Node) bool {
	named := func(e ast.Expr, a, b string) bool {
		if s, is := e.(*ast.SelectorExpr); is {
			e = s.Sel
		}
		id, is := e.(*ast.Ident)
		return is && (id.Name == a || id.Name == b)
	}
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		return named(n.Key, "State", "Do")
	case *ast.AssignStmt:
		for _, left := range n.Lhs {
			if named(left, "State", "Do") {
				return true
			}
		}
	case *ast.CallExpr:
		if named(n.Fun, "warning", "problem") {
			remedy, is := n.Args[1].(*ast.BasicLit)
			return is && remedy.Value == `""`
		}
		if named(n.Fun, "ok", "ok") { // advice must not hide in the text either
			for part := range ast.Preorder(n) {
				if text, is := part.(*ast.BasicLit); is && strings.Contains(text.Value, "p2pnode ") {
					return true
				}
			}
		}
	}
	return false
}

// A state in which some transfer fails is not OK.
func TestRatings(t *testing.T) {
	d, private := new(Doctor), &Doctor{Network: Network{Private: true}}
	relayed := nat.State{Used: true, Relays: []peer.ID{"relay"}}
	by := func(sort string) ticketaddr.Route { return ticketaddr.Route{By: sort} }
	symmetric := []observation{{"udp 1", "a", "ip", "udp 2"}, {"udp 1", "b", "ip", "udp 3"}}
	fine, limited := ok("fine"), warning("limited", "widen")
	for name, c := range map[string]struct {
		got  Finding
		want State
		do   string
	}{
		"mapped port":            {d.rateRoute(by(ticket.ByMappedPort), relayed), OK, ""},
		"relay":                  {d.rateRoute(by(ticket.ByRelay), relayed), OK, ""},
		"relay, mapping failed":  {d.rateRoute(ticketaddr.Route{By: ticket.ByRelay, Missing: "failed"}, relayed), Warning, "UPnP"},
		"limited relay":          {d.rateRoute(by(ticket.ByLimitedRelay), relayed), Warning, "--via"},
		"LAN":                    {d.rateRoute(by(ticket.ByPrivateAddress), relayed), Warning, "--internet"},
		"LAN with a key":         {private.rateRoute(by(ticket.ByPrivateAddress), relayed), Warning, "use p2pnode share --port-mapping"},
		"no NAT traversal":       {d.rateRoute(by(ticket.ByIPv6), nat.State{}), Warning, "nat_traversal true"},
		"no relay, public":       {d.noRelay(by(ticket.ByPublicAddress), nat.State{}), OK, ""},
		"no relay behind NAT":    {d.noRelay(by(ticket.ByPrivateAddress), nat.State{Used: true}), Warning, "--via"},
		"symmetric NAT":          {rateNAT(symmetric, false), Warning, "port_mapping"},
		"symmetric, open port":   {rateNAT(symmetric, true), OK, ""},
		"local and served":       {providerVerdict(fine, fine), OK, ""},
		"local, unreachable":     {providerVerdict(fine, limited), Warning, "widen"},
		"local, not advertised":  {providerVerdict(limited, fine), Warning, "widen"},
		"local, offline":         {offlineVerdict(presence{blocks: 1}), Warning, "p2pnode daemon"},
		"missing, offline":       {offlineVerdict(presence{lacking: 1}), Problem, "p2pnode daemon"},
		"dial fails, no cause":   {verdict(search{}, []holder{{state: unreached, cause: dialerr.Unknown}}), Problem, "p2pnode doctor"},
		"provider lookup failed": {verdict(search{err: errors.New("alone")}, nil), Problem, "peers connect"},
	} {
		if f := c.got; f.State != c.want || !strings.Contains(f.Do, c.do) || (f.Do == "") != (f.State == OK) {
			t.Errorf("%s: got %+v, want %s with %q", name, f, c.want, c.do)
		}
	}
}
