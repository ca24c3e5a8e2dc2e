package buckets

import (
	"fmt"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/phrase"
)

// connection has the lines that connect clients to this store.
type connection struct {
	Exports string
	Clients []snippet
}

type snippet struct{ Name, Text string }

const pythonSnippet = `import boto3

s3 = boto3.client("s3")
s3.create_bucket(Bucket="first")
s3.put_object(Bucket="first", Key="hi", Body=b"hi")`

func connectionOf(r *web.Request) connection {
	return connection{
		Exports: r.Exports(web.Credentials{AccessKey: "YOUR_ACCESS_KEY", SecretKey: "YOUR_SECRET_KEY"}),
		Clients: []snippet{
			{"aws CLI", "aws s3 mb s3://first\naws s3 sync docs s3://first/docs\naws s3 ls --recursive s3://first"},
			{"rclone", fmt.Sprintf("rclone config create catena s3 provider=Other \\\n  env_auth=true endpoint=%s\nrclone copy docs catena:first/docs", phrase.ShellQuote(r.S3URL()))},
			{"restic", fmt.Sprintf("repo=%s\nrestic -r \"$repo\" init\nrestic -r \"$repo\" backup docs", phrase.ShellQuote("s3:"+r.S3URL()+"/backups"))},
			{"Python SDK", pythonSnippet},
		},
	}
}

func connect(r *web.Request) error { return r.Render("connect", connectionOf(r)) }
