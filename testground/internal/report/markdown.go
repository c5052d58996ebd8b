package report

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// ReplaceSection replaces the section of a Markdown file whose "## " heading is title, or appends it.
// text includes the heading. A missing file is created.
func ReplaceSection(name, title, text string) error {
	old, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("read %s: %w", name, err)
	}
	var kept strings.Builder
	placed, skipping := false, false
	for line := range strings.Lines(string(old)) {
		if strings.HasPrefix(line, "## ") {
			skipping = strings.TrimRight(line, "\r\n") == title
			if skipping {
				placed = true
				kept.WriteString(text + "\n")
			}
		}
		if !skipping {
			kept.WriteString(line)
		}
	}
	whole := strings.TrimRight(kept.String(), "\n") + "\n"
	if !placed {
		whole = strings.TrimLeft(whole+"\n"+text, "\n")
	}
	return writeText(name, whole)
}

// ReplaceHead replaces the text of a Markdown file before its first "## " heading, and keeps the sections.
// A missing file is created.
func ReplaceHead(name, text string) error {
	old, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("read %s: %w", name, err)
	}
	if _, sections, ok := strings.Cut("\n"+string(old), "\n## "); ok {
		text += "\n## " + sections
	}
	return writeText(name, text)
}

func writeText(name, text string) error {
	return measure.WriteFile(name, func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	})
}
