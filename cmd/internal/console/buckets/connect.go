package buckets

import "catena/cmd/internal/console/web"

// snippet connects a client that has the variables of web.Request.Exports.
type snippet struct{ Name, Text string }

var snippets = []snippet{
	{"aws CLI", `aws s3 mb s3://first
aws s3 sync docs s3://first/docs
aws s3 ls --recursive s3://first`},
	{"rclone", `rclone config create catena s3 provider=Other \
  env_auth=true endpoint="$AWS_ENDPOINT_URL"
rclone copy docs catena:first/docs`},
	{"restic", `repo="s3:$AWS_ENDPOINT_URL/backups"
restic -r "$repo" init
restic -r "$repo" backup docs`},
	{"Python SDK", `import boto3
s3 = boto3.client("s3")
s3.create_bucket(Bucket="photos")
s3.upload_file("cat.jpg", "photos", "cat.jpg")`},
}

// connection has the lines that connect clients to this store.
type connection struct {
	Exports string
	Clients []snippet
}

func connectionOf(r *web.Request) connection {
	return connection{r.Exports(web.Credentials{AccessKey: "YOUR_ACCESS_KEY", SecretKey: "YOUR_SECRET_KEY"}), snippets}
}

func connect(r *web.Request) error { return r.Render("connect", connectionOf(r)) }
