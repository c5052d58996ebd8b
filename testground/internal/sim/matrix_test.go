package sim_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

func TestLoadMatrix(t *testing.T) {
	const good = "[[1ms 40.5ms] [40.5ms 2ms]]"
	for text, want := range map[string]string{
		"from,a,b\na,1,40.5\nb,40.5,2\n":                       good,
		"1,40.5\n40.5,2":                                       good,
		",a,b\nb,40.5,2\nA,1,\n":                               good,
		"\ufeffLatencies;;\r\n\r\n;a;b\r\na;1;40,5\r\nb;;2 ms": good,
		",a,b\na,1,2\nb,0.3s,4":                                "[[1ms 2ms] [300ms 4ms]]",
		"":                                                     "two regions",
		",a,b\na,1,2":                                          `no row for "b"`,
		",a,b\na,1\nb,,2":                                      "line 2: no latency from a to b",
		",a,b\na,1,-2\nb,1,NaN":                                `line 2, to b: "-2" is not a latency`,
		";a;b\na;1;1,200\nb;1;1":                               "ambiguous",
		",a,b\na,1,1.200\nb,1,1":                               `line 2, to b: "1.200" is ambiguous`,
		";a;b\na;1;1,200 ms\nb;1;1":                            "ambiguous",
		",a,b\na,0.500,1.200\nb,,1":                            "[[500µs 1.2ms] [1.2ms 1ms]]",
		";a;b\na;1;40,5ms\nb;;2":                               good,
		"from,a,note,b\na,1,new,40.5\nb,40.5,,2":               good,
		"id,from,a,b\n1,a,1,40.5\n2,b,40.5,2":                  good,
		"b,a,\n40.5,1,a\n2,40.5,b":                             good,
		",a,b,#mean\na,1,40.5,20\nb,40.5,2,21":                 good,
		",a,b,c\na,1,2,3\nb,4,5,6":                             `no row for "c"`,
		",a,b,a\na,1,2,3\nb,4,5,6":                             "two columns",
		",a,b\na,1,40,5\nb,40,2":                               "line 2 has",
		"1,2,3\n4,5,6":                                         "square",
		"from,to,ms\na,b,10\nb,a,10":                           "square",
	} {
		file := filepath.Join(t.TempDir(), "latency.csv")
		if err := os.WriteFile(file, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
		if m, err := sim.LoadMatrix(file); !strings.Contains(fmt.Sprint(m, err), want) {
			t.Errorf("%q: got %v, %v; want %s", text, m, err, want)
		}
	}
}
