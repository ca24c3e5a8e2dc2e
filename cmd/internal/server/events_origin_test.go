package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/node/config"
)

func TestAWriterDoesNotChooseTheOriginOfAMessage(t *testing.T) {
	for want, c := range map[string]config.Config{
		"https://s3.example.com": {S3: []string{":9000"}, S3URL: "https://s3.example.com/"},
		"http://h1:9000":         {S3: []string{"0.0.0.0:9000"}, Host: "h1"},
		"http://[::1]:9000":      {S3: []string{"[::1]:9000"}},
	} {
		m := message.Site{Endpoint: originEndpoint(c, false)}.Encode(target.MinIO, &message.Event{Name: message.Put, Endpoint: "http://writer.example"})
		require.Contains(t, string(m.Body), `"x-minio-origin-endpoint":"`+want+`"`)
	}
}
