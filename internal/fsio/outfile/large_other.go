//go:build !linux

package outfile

// LargeFile is a flag that only Linux needs to open large files through an os.Root.
const LargeFile = 0
