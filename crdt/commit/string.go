package commit

import "strconv"

// String returns the role as the command line spells it, such as "write". An unknown one is its number.
func (r Role) String() string {
	return word(byte(r), []string{None: "none", Read: "read", Write: "write", Manage: "manage", Owner: "owner", Recovery: "recovery"})
}

// String returns the kind's name, such as "text". An unknown one is its number.
func (k Kind) String() string {
	return word(byte(k), []string{Map: "map", Text: "text", List: "list", Counter: "counter", GrowCounter: "grow-only counter",
		Register: "register", MultiRegister: "multi-value register", Set: "set"})
}

func word(n byte, words []string) string {
	if int(n) < len(words) && words[n] != "" {
		return words[n]
	}
	return strconv.Itoa(int(n))
}
