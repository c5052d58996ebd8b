package commit

import (
	"encoding/json"
	"fmt"
	"strconv"
	"testing"
)

func TestRolesAndKindsPrintAsWords(t *testing.T) {
	if got := fmt.Sprint(None, Write, Recovery, Role(9), Map, GrowCounter, Kind(0)); got != "none write recovery 9 map grow-only counter 0" {
		t.Errorf("got %q", got)
	}
	for k := Map; k < kinds; k++ {
		if k.String() == strconv.Itoa(int(k)) {
			t.Errorf("kind %d has no word", k)
		}
	}
	if got, err := json.Marshal([]any{Write, Text, map[Role]Kind{Read: Set}}); err != nil || string(got) != `[2,2,{"1":8}]` {
		t.Errorf("JSON keeps the numbers: got %s, %v", got, err)
	}
}
