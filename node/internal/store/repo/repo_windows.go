package repo

// modesKept tells whether the file system keeps Unix permissions.
const modesKept = false

// giveBack does nothing: the folder decides who owns what is in it.
func giveBack(string) {}
