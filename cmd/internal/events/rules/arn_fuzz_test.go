package rules

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/target"
)

func FuzzAnARNNamesOneTarget(f *testing.F) {
	for _, arn := range []string{"arn:minio:sqs::a:WEBHOOK", "arn:aws:sns:r:1:b", "arn:aws-cn:lambda:r:1:function:a", "arn:minio:sqs::a:", "arn:::::"} {
		f.Add(arn)
	}
	all := []target.Target{{Name: "a", Kind: target.Webhook, Form: target.MinIO}, {Name: "b", Kind: target.Webhook, Form: target.Amazon}}
	f.Fuzz(func(t *testing.T, text string) {
		if id, ok := Resolve(text, all); ok {
			require.Contains(t, strings.Split(text, ":")[4:], id.Name())
		}
		word := strings.ReplaceAll(text, ":", "")
		for _, want := range all {
			id, _ := Resolve(want.ARN(word, word), all)
			require.Equal(t, want.ID(), id, "the region and the account do not matter")
		}
	})
}
