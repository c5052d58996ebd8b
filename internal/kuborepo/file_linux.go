package kuborepo

import "syscall"

const noAccessTime = syscall.O_NOATIME
