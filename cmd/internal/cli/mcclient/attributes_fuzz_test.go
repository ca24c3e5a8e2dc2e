package mcclient

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzAttributesKeepTheirValues(f *testing.F) {
	f.Add("max-age=90, public", "")
	f.Add("a;b", `"`)
	f.Fuzz(func(t *testing.T, first, second string) {
		a := attributes{}
		err := a.set("cache-control=" + first + `; note="` + second + `";`)
		if strings.ContainsAny(first+second, `;"'`) {
			t.Skip("these characters are syntax")
		}
		require.NoError(t, err)
		require.Equal(t, attributes{"Cache-Control": {first}, "Note": {second}}, a)
	})
}
