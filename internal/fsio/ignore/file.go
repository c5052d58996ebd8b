package ignore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

// fileSizeMax bounds a file of patterns, in bytes: real ones have a few thousand.
const fileSizeMax = 4 << 20

// readLines returns the valid patterns of a file in the format of .gitignore. A missing file has none. An unreadable
// one is an error, since the files that it names would be sent.
func readLines(file string, report *Report) (lines []string, err error) {
	text, err := readText(file)
	if err != nil {
		return nil, fmt.Errorf("read ignore rules: %w", err)
	}

	// A misread rule would publish a file, so two forms are read that git does not know: lines that end in CR alone, and
	// the byte order marks of joined files. Beside an LF, a CR may be part of a name, as in macOS's "Icon\r".
	lineEnd := "\n"
	if !strings.Contains(text, lineEnd) {
		lineEnd = "\r"
	}

	for i, line := range strings.Split(text, lineEnd) {
		line = trimSpaces(strings.TrimSuffix(strings.TrimLeft(line, "\ufeff"), "\r"))
		if line == "" || line[0] == '#' {
			continue
		}

		// A malformed pattern is skipped. A doubtful one is kept, with a warning.
		_, err := compile(line)
		if err == nil {
			lines, err = append(lines, line), textfile.Check(line) // names may have the same encoding
		} else {
			err = fmt.Errorf("skipped: %w", err)
		}
		if err == nil && isWindowsPath(line) {
			err = errors.New(`as in git, a backslash escapes the next character; write / between folders`)
		}
		if err != nil {
			report.warn(fmt.Sprintf("%s: line %d: %v", file, i+1, err))
		}
	}
	return lines, nil
}

// readText returns a regular file's text, and "" if there is no such file.
func readText(file string) (string, error) {
	info, err := os.Stat(file)
	notRegular := err == nil && !info.Mode().IsRegular()
	if errors.Is(err, fs.ErrNotExist) || notRegular {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if info.Size() > fileSizeMax {
		return "", fmt.Errorf("%s is larger than %d bytes", file, fileSizeMax)
	}
	text, err := os.ReadFile(file)
	text = textfile.Decode(text)
	if bytes.IndexByte(text, 0) >= 0 {
		return "", fmt.Errorf("%s contains NUL bytes, probably from mixed encodings: save it as UTF-8", file)
	}
	return string(text), err
}

// trimSpaces removes the trailing spaces that no backslash escapes.
func trimSpaces(line string) string {
	trimmed := strings.TrimRight(line, " ")
	if backslashes := len(trimmed) - len(strings.TrimRight(trimmed, `\`)); backslashes%2 == 1 && trimmed != line {
		return trimmed + " "
	}
	return trimmed
}

// gitFolder returns the folder with the shared files of the repository whose top is dir; "" if dir is no
// such top. In a submodule or a linked worktree, .git is a file that names the folder.
func gitFolder(dir string) string {
	git := filepath.Join(dir, gitName)
	info, err := os.Stat(git)
	if err != nil {
		return ""
	}
	if !info.IsDir() {
		git = follow(git, "gitdir: ")
	}
	if info, err := os.Stat(git); err != nil || !info.IsDir() {
		return ""
	}
	if common := follow(filepath.Join(git, "commondir"), ""); common != "" {
		return common
	}
	return git
}

// follow returns the path that a file contains after prefix; "" if there is none.
func follow(file, prefix string) string {
	text, err := readText(file)
	to, ok := strings.CutPrefix(strings.TrimSpace(text), prefix)
	switch {
	case err != nil || !ok || to == "":
		return ""
	case filepath.IsAbs(to):
		return to
	}
	return filepath.Join(filepath.Dir(file), to)
}
