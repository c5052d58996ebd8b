package main

import (
	"cmp"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/node"
)

// verdictName names the finding that concludes a diagnosis.
const verdictName = "verdict"

// printFindings streams findings as JSON. Text leads with the verdict, so it waits for the last finding.
func (a *app) printFindings(findings iter.Seq2[node.Finding, error]) error {
	var list []node.Finding
	for f, err := range findings {
		switch {
		case err != nil:
			_ = a.writeFindings(list) // an unfinished diagnosis has no verdict, and err matters more than a failed write
		case a.json:
			err = a.emit("item", f)
		default:
			list = append(list, f)
		}
		if err != nil {
			return err
		}
	}
	if a.json {
		return a.end()
	}
	slices.SortStableFunc(list, func(f, g node.Finding) int { return cmp.Compare(printRank(f), printRank(g)) })
	if len(list) > 1 && list[0].Name != verdictName && !a.quiet {
		list = slices.Insert(list, 0, sumUpFindings(list))
	}
	return a.writeFindings(list)
}

// printRank puts the verdict first, and then the worst findings.
func printRank(f node.Finding) int {
	switch {
	case f.Name == verdictName:
		return 0
	case f.State == node.FindingProblem:
		return 1
	case f.State != node.FindingOK:
		return 2
	}
	return 3
}

// sumUpFindings is the verdict of a diagnosis that has none of its own: the first clause of the worst finding, which
// leads list, and the counts.
func sumUpFindings(list []node.Finding) node.Finding {
	worst := list[0]
	if worst.State == node.FindingOK {
		return node.Finding{Name: verdictName, State: worst.State, Found: "all checks passed"}
	}
	n := make(map[node.FindingState]int)
	for _, f := range list {
		n[f.State]++
	}
	var counts []string
	for _, state := range []node.FindingState{node.FindingProblem, node.FindingWarning} {
		if n[state] == 1 {
			counts = append(counts, "1 "+string(state))
		} else if n[state] > 1 {
			counts = append(counts, fmt.Sprintf("%d %ss", n[state], state))
		}
	}
	clause, _, _ := strings.Cut(worst.Found, "; ")
	clause, _, _ = strings.Cut(clause, ": ")
	return node.Finding{Name: verdictName, State: worst.State, Found: fmt.Sprintf("%s (%s)", clause, strings.Join(counts, ", "))}
}

// writeFindings prints one row for each finding, and each remedy once.
func (a *app) writeFindings(list []node.Finding) error {
	var text strings.Builder
	printed := map[string]bool{"": true}
	for i, f := range list {
		if a.quiet && f.State == node.FindingOK {
			continue
		}
		if i == 1 && list[0].Name == verdictName && !a.quiet {
			text.WriteString("\n")
		}
		fmt.Fprintf(&text, "%-8s %-8s %s\n", f.State, f.Name, display(f.Found))
		if !printed[f.Do] {
			printed[f.Do] = true
			fmt.Fprintf(&text, "%17s %s\n", "→", display(a.forRepo(f.Do)))
		}
	}
	_, err := io.WriteString(a.stdout, text.String())
	return err
}
