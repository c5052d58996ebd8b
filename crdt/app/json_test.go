package app

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestMovedRowsKeepTheirTypesThroughJSON(t *testing.T) {
	type table struct{ Rows []map[string]any }
	row := func(n byte) map[string]any {
		return map[string]any{"bytes": []byte{0, 255, n}, "n": 1<<53 + int64(n)<<4 + 1}
	}
	for _, want := range []table{{[]map[string]any{row(2)}}, {[]map[string]any{row(2), row(1)}}} {
		d := newBareTeam(t, 1)[0]
		editAs(d, func(v *table) { v.Rows = []map[string]any{row(1), row(2)} })
		data, err := json.Marshal(want)
		d.check(err)

		editAs(d, func(v *table) { *v = table{}; d.check(json.Unmarshal(data, v)) })
		if _, _, got := d.read(reflect.TypeFor[table]()); !reflect.DeepEqual(got.Interface(), want) {
			t.Errorf("got  %#v\nwant %#v", got, want)
		}
	}
}
