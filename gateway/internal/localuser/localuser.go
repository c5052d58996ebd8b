// Package localuser identifies the user at the other end of a loopback connection, and tells the accounts of people
// from those of services.
//
// Invariant: [Of] returns a user only for an open socket with exactly the given ends.
package localuser

import (
	"io/fs"
	"path"
	"strconv"
	"strings"
)

// User IDs as Linux distributions assign them: https://systemd.io/UIDS-GIDS/.
const (
	root = 0
	// nobody identifies no one. Services share it, and the kernel reports it for every user that the caller's user
	// namespace does not map.
	nobody = 65534

	regularMin, regularMax = 1000, 60000
	dynamicMin, dynamicMax = 61184, 65519 // systemd's DynamicUser
)

// Owns reports whether a user owns a program that runs as self. No person uses a service's account, so the people who
// log in to the machine own its programs. Any other account's programs are its own. That excludes root, as whom many
// proxies and tunnels run. etc is the folder /etc.
func Owns(etc fs.FS, user, self int) bool {
	if user == self {
		return user != nobody
	}
	return kindOf(etc, user) == login && kindOf(etc, self) == service
}

// kind is the purpose of an account.
type kind int

const (
	unknown kind = iota // such as a user of a directory service, or of a container
	login               // root, or a person
	service
)

// kindOf classifies a user. It reads a file only for a regular user ID.
func kindOf(etc fs.FS, uid int) kind {
	switch {
	case uid == root:
		return login
	case uid < regularMin, uid == nobody, dynamicMin <= uid && uid <= dynamicMax:
		return service
	case uid > regularMax:
		return unknown
	}

	// A service that was installed by hand often has a regular ID, but no shell.
	shell, ok := shellOf(etc, uid)
	if !ok {
		return unknown
	}
	if name := path.Base(shell); name == "nologin" || name == "false" {
		return service
	}
	return login
}

// shellOf returns a user's login shell, which package os/user does not report.
func shellOf(etc fs.FS, uid int) (shell string, ok bool) {
	passwd, err := fs.ReadFile(etc, "passwd")
	if err != nil {
		return "", false
	}
	for line := range strings.Lines(string(passwd)) {
		fields := strings.Split(strings.TrimSpace(line), ":") // name:password:UID:GID:comment:home:shell
		if len(fields) == 7 && fields[2] == strconv.Itoa(uid) {
			return fields[6], true
		}
	}
	return "", false
}
