package cli

import (
	"regexp"
	"strings"
	"testing"
)

func TestHelpListsSwitchesByName(t *testing.T) {
	_, help, _ := program("get", "--help")
	if !regexp.MustCompile(`(?m)^ +--replace +overwrite`).MatchString(help) || strings.Contains(help, "false") {
		t.Errorf("the help is:\n%s", help)
	}
}
