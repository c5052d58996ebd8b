package openfiles

// Limit returns how many files the process may have open, which is the size of its handle table.
func Limit() int { return 1 << 24 }
