package notifyconf

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzExportedVariablesDeclareTheirTarget(f *testing.F) {
	f.Add("PRIMARY", "https://hook.invalid/?a=b#c")
	f.Add("ENABLE_x", " two words\r")
	f.Fuzz(func(t *testing.T, name, endpoint string) {
		FromVariables(ExportedVariables(endpoint)) // it accepts any text
		if name == "" || strings.ContainsAny(name, "= \t\n\f\r") || strings.Contains(endpoint, "\n") {
			t.Skip("an export cannot have such a variable")
		}
		text := "# MINIO_NOTIFY_WEBHOOK_ENABLE_" + name + "=on\n# MINIO_NOTIFY_WEBHOOK_ENDPOINT_" + name + "=" + endpoint + "\n"
		all := FromVariables(ExportedVariables(text))
		require.Len(t, all, 1)
		require.Equal(t, name, all[0].Name)
		require.Equal(t, strings.TrimSpace(endpoint), all[0].Values["endpoint"])
	})
}
