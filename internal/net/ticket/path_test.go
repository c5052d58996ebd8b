package ticket_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

func TestPathAfterATicket(t *testing.T) {
	other := usual(t)
	s := other.String()
	other.Secret[0]++
	paths := map[string]string{
		s + "/a/b":                              "/a/b",
		s + "/ 10%20 <b>'ü'\n\\n\xff ":          "/ 10%20 <b>'ü'\n\\n\xff ",
		s + "/" + other.String():                "/" + other.String(),
		strings.ToUpper(s) + "/Aa":              "/Aa",
		fold(s, 30, "\r\n> ") + "/a b\r\nAnn\n": "/a b",
		"p2pnode get '" + s + "/it's' -o x/y":   "/it's",
		`"` + s + `"/it's`:                      "/it's",
		s + "\nand/or " + s + "/a\n":            "/a",
		s + " -o /tmp/a":                        "",
	}
	for _, text := range pastings(t, s) {
		paths[text] = ""
	}
	for text, want := range paths {
		if got, path, err := ticket.ParsePath(text); err != nil || got.String() != s || path != want {
			t.Errorf("%q: path %q, %v", text, path, err)
		}
	}
	for text, want := range map[string]error{
		s + "/a\n" + s + "/b\n":            ticket.ErrSeveral,
		s + "/a\n" + other.String() + "\n": ticket.ErrSeveral,
		s + "x/a":                          ticket.ErrDamaged,
		usualDoc(t).String() + "/a":        ticket.ErrForDoc,
	} {
		if _, _, err := ticket.ParsePath(text); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
	}
}
