package edge

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSetTimeWritesAnHTTPDate(t *testing.T) {
	zone := time.FixedZone("", 5*3600)
	for at := time.Unix(0, 999e6).In(zone); at.Year() < 2100; at = at.Add(997*time.Hour + 61*time.Second) {
		require.Equal(t, at.UTC().Format(http.TimeFormat), new(Response).SetTime("Date", at).Get("Date"))
	}
}
