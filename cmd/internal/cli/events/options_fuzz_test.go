package events

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func FuzzAnOptionKeepsItsValueToItself(f *testing.F) {
	f.Add("Auth-Token", "Bearer a=b")
	f.Add("https://hook.invalid/?token", "secret")
	f.Add("", "secret")
	f.Fuzz(func(t *testing.T, key, value string) {
		name, isFile := adminapi.ParseOptionName(key)
		if isFile || strings.Contains(key, "=") {
			t.Skip("the value is elsewhere")
		}
		var d definition
		err := d.parseOptions([]string{key + "=" + value})
		if err != nil {
			require.Equal(t, d.parseOptions([]string{"="}), err, "the error quotes nothing")
			return
		}
		require.Equal(t, map[string]string{name: value}, d.in.Options)
		require.ErrorContains(t, d.parseOptions([]string{key + "=" + value, name + "="}), "twice")
	})
}
