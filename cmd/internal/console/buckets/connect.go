package buckets

import (
	"fmt"
	"slices"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/console/web"
)

// snippet connects a client that has the variables of web.Request.Exports.
type snippet struct{ Name, Text string }

const (
	setUpRclone = "rclone config create catena s3 provider=Other \\\n  env_auth=true endpoint=\"$AWS_ENDPOINT_URL\""
	setUpPython = "import boto3\ns3 = boto3.client(\"s3\")\n"
)

// connection has the lines that connect clients to this store.
type connection struct {
	Exports string
	Clients []snippet
}

// connectionOf returns examples that the user's rights allow: in a new bucket, or else in one of the first rows.
func connectionOf(r *web.Request, rows []row) connection {
	c := connection{Exports: r.Exports(web.Credentials{AccessKey: "YOUR_ACCESS_KEY", SecretKey: "YOUR_SECRET_KEY"})}
	if mayCreate(r) {
		c.Clients = uploadSnippets(row{Name: "first"}, true)
		return c
	}
	c.Clients = downloadSnippets(row{Name: "BUCKET"})
	for _, place := range slices.Backward(rows[:min(len(rows), pageSize)]) {
		b := bucket{Request: r, Name: place.Name}
		if b.mayUploadTo(place.Folder) {
			c.Clients = uploadSnippets(place, false)
			return c
		}
		if b.mayListIn(place.Folder) {
			c.Clients = downloadSnippets(place)
		}
	}
	return c
}

// path returns a word for the shell with a name in the folder of the row.
func (r row) path(scheme, name string) string {
	return scheme + phrase.ShellQuote(r.Name+"/"+r.Folder+name)
}

func uploadSnippets(to row, createsBucket bool) []snippet {
	aws, rclone, python := "", " \\\n  no_check_bucket=true", ""
	if createsBucket {
		aws, rclone, python = "aws s3 mb s3://"+to.Name+"\n", "", fmt.Sprintf("s3.create_bucket(Bucket=%q)\n", to.Name)
	}
	return []snippet{
		{"aws CLI", aws + "aws s3 cp --recursive docs " + to.path("s3://", "docs")},
		{"rclone", setUpRclone + rclone + "\nrclone copy docs " + to.path("catena:", "docs")},
		{"restic", `repo="s3:$AWS_ENDPOINT_URL"` + to.path("/", "backups") + "\nrestic -r \"$repo\" init\nrestic -r \"$repo\" backup docs"},
		{"Python SDK", setUpPython + python + fmt.Sprintf(`s3.upload_file("cat.jpg", %q, %q)`, to.Name, to.Folder+"cat.jpg")},
	}
}

func downloadSnippets(from row) []snippet {
	return []snippet{
		{"aws CLI", "aws s3 ls " + from.path("s3://", "") + "\naws s3 sync " + from.path("s3://", "") + " downloads"},
		{"rclone", setUpRclone + "\nrclone copy " + from.path("catena:", "") + " downloads"},
		{"Python SDK", setUpPython + fmt.Sprintf(`s3.download_file(%q, %q, "cat.jpg")`, from.Name, from.Folder+"cat.jpg")},
	}
}

func connect(r *web.Request) error {
	rows, _, _ := knownBuckets(r) // the examples can do without them
	return r.Render("connect", connectionOf(r, rows))
}
