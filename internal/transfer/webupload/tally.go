package webupload

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
)

// namedMax is how many refused files of a form its answer names. More might not pass a tunnel.
const namedMax = 5

// A tally counts the files of a form.
type tally struct {
	arrived, refused int
	first            answer   // of the first refused file
	names            []string // of refused files, quoted
}

func (t *tally) refuse(name string, why answer) {
	t.refused++
	t.first = cmp.Or(t.first, why)
	if len(t.names) < namedMax {
		t.names = append(t.names, fmt.Sprintf("%.40q", name))
	}
}

// answer sums up a form that has ended with an error, or with nil.
func (t *tally) answer(err error) answer {
	switch {
	case t.refused > 0:
		return t.refusal(err)
	case t.arrived == 0:
		return explain(cmp.Or[error](err, errEmpty))
	case err != nil:
		why := explain(err)
		return say(why.status, "%s Files that arrived before: %d.", why.text, t.arrived)
	case t.arrived == 1:
		return say(http.StatusOK, "Your file has arrived.")
	}
	return say(http.StatusOK, "All %d files have arrived.", t.arrived)
}

func (t *tally) refusal(err error) answer {
	names := strings.Join(t.names, ", ")
	if more := t.refused - len(t.names); more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}

	a := say(t.first.status, "%s Refused: %s. Files that arrived: %d.", t.first.text, names, t.arrived)
	if err != nil {
		a.text += " " + errSkipped.text
	}
	return a
}
