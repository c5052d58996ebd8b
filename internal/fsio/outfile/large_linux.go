package outfile

import "syscall"

// LargeFile is a flag for every file that is opened through an os.Root. Unlike os.OpenFile, a Root does not add it, and
// without it a 32-bit system refuses files of 2 GiB or more.
const LargeFile = syscall.O_LARGEFILE
