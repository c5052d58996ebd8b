package fsrepo

import "syscall"

const noAccessTime = syscall.O_NOATIME
