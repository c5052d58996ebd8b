// Package folders runs remembered live folders on real processes, under git, sqlite3, a build, logrotate and a program
// that writes through mmap, and kills the publisher and the followers meanwhile. Some folders have the usual ignore files
// of their tools. It needs root on Linux; the campaign "folders" runs it at full size.
//
// The tools' work is in testdata/tools.sh, and a follower's check of each version in testdata/inspect.sh.
//
// Invariant: after the setup, the only command that changes anything is "p2pnode folders run".
package folders
