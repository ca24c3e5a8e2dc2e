package buckets_test

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/console/web"
	"catena/s3api/website"
)

func isPublic(t *testing.T, s *consoletest.Server, path string) bool {
	return consoletest.Visit(t, s.Config.S3[0], "GET", "http://127.0.0.1/"+website.EscapeKey(path)).Status == http.StatusOK
}

func TestAFolderIsPublishedWithoutItsNeighbours(t *testing.T) {
	s, root := start(t, "data")
	const deny = `{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::data/denied/*"}`
	s.Call(t, "PUT", "data?policy", `{"Statement":`+deny+`}`)
	folders := []string{"a/", "ab/", "a*/", "a?/", "*/", "${aws:userid}/", "anonymous/", " a\nb/", "ü “q”\u00a0+&<i>/"}
	for _, folder := range folders {
		s.Call(t, "PUT", website.EscapeKey("data/"+folder+"x"), "x")
	}
	for _, folder := range folders {
		require.Contains(t, root.Post(web.URL("publish", "bucket", "data", "prefix", folder)).Body, "Anybody can now download", folder)
		for _, other := range folders {
			require.Equal(t, other == folder, isPublic(t, s, "data/"+other+"x"), "%q after publishing %q", other, folder)
		}
		require.Contains(t, root.Post(link(t, root.Get("bucket?bucket=data"), "unpublish?")).Body, "Nobody can download")
	}
	require.Equal(t, `{"Version":"2012-10-17","Statement":[`+deny+`]}`, s.Call(t, "GET", "data?policy", ""))

	require.Equal(t, http.StatusBadRequest, root.Post("publish?bucket=data", "folder", " / ").Status)
	require.Contains(t, root.Post("publish?bucket=data", "folder", "denied").Body, "still keeps visitors")
	root.Post("publish?bucket=data", "folder", "a/b")
	root.Post("publish?bucket=data", "folder", "/a")
	require.False(t, isPublic(t, s, "data/ab/x"))
	require.Contains(t, root.Post("unpublish?bucket=data&prefix=a/b/").Body, "still public")
}

func TestPrivateEndsEveryKindOfPublicAccess(t *testing.T) {
	s, root := start(t)
	const everybody = `"Effect":"Allow","Principal":"*","Action":"s3:Get*",`
	const kept = `{"Sid":"Partner",` + everybody + `"Resource":"ARN/*","Condition":{"StringEquals":{"aws:PrincipalAccount":"123456789012"}}}`
	for name, c := range map[string]struct{ statement, acl, path, says string }{
		"level":      {statement: `"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"ARN/*"`, path: "/www/x", says: "Public links"},
		"folder":     {statement: `"Effect":"Allow","Principal":{"AWS":"*"},"Action":"s3:GetObject","Resource":"ARN/www/*"`, path: "/www/x", says: "access to www/"},
		"listing":    {statement: `"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"ARN"`, says: "s3:ListBucket"},
		"negation":   {statement: everybody + `"NotResource":"ARN/secret/*"`, path: "/www/x", says: "NotResource"},
		"network":    {statement: everybody + `"Resource":"ARN/*","Condition":{"IpAddress":{"aws:SourceIp":"127.0.0.0/24"}}`, path: "/www/x", says: "127.0.0.0/24"},
		"object-acl": {acl: "public-read", path: "/www/x", says: "public ACLs"},
		"bucket-acl": {acl: "public-read", says: "public ACLs"},
	} {
		s.Call(t, "PUT", name, "")
		s.Call(t, "PUT", name+"/www/x", "x")
		statements := kept
		if c.acl == "" {
			statements += ",{" + c.statement + "}"
		} else {
			s.Call(t, "DELETE", name+"?ownershipControls", "")
			s.Call(t, "PUT", name+c.path+"?acl", "", "X-Amz-Acl", c.acl)
		}
		s.Call(t, "PUT", name+"?policy", strings.ReplaceAll(`{"Statement":[`+statements+`]}`, "ARN", "arn:aws:s3:::"+name))
		target := "bucket-public?level=none&bucket=" + name
		require.Regexp(t, `(?s)This removes:.*`+c.says, root.Post(target).Body, name)
		require.True(t, isPublic(t, s, name+c.path), name)
		require.Contains(t, root.Post(target, "confirmed", "").Body, `"badge ok">Private`, name)
		require.False(t, isPublic(t, s, name+c.path), name)
		require.Contains(t, s.Call(t, "GET", name+"?policy", ""), "Partner", name)
	}

	s.Call(t, "DELETE", "object-acl?publicAccessBlock", "")
	editor := s.SignIn(t, s.AddUser(t, "editor", `{"Effect":"Allow","Action":["s3:Get*","s3:*BucketPolicy"],"Resource":"*"}`))
	require.Contains(t, editor.Post("bucket-public?level=none&bucket=object-acl", "confirmed", "").Body, "ACLs may still make files public")
}

func TestCreateBucketIsOfferedToThoseWhoCan(t *testing.T) {
	s, _ := start(t, "data")
	for i, c := range []struct {
		resource string
		can      bool
	}{
		{resource: "*", can: true}, {resource: "${aws:username}-*", can: true}, {resource: "unborn", can: true}, {resource: "data"}, {resource: "other/*"},
	} {
		user := s.AddUser(t, fmt.Sprint("user", i), `{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::`+c.resource+`"}`)
		require.Equal(t, c.can, strings.Contains(s.SignIn(t, user).Get("buckets").Body, "Create bucket"), c.resource)
	}
}

func TestTheWebsiteFormKeepsRoutingRules(t *testing.T) {
	s, root := start(t, "data")
	const rules = "<RoutingRules><RoutingRule><Redirect><ReplaceKeyWith>new</ReplaceKeyWith></Redirect></RoutingRule></RoutingRules>"
	s.Call(t, "PUT", "data?website", "<WebsiteConfiguration><IndexDocument><Suffix>a</Suffix></IndexDocument>"+rules+"</WebsiteConfiguration>")
	require.Contains(t, root.Post("website?bucket=data", "kind", "app", "index", "b").Body, "does not serve websites")
	require.Contains(t, root.Post("website?bucket=data", "kind", "redirect", "target", "a.test").Body, "The rule that /* leads to /new")
	require.Contains(t, s.Call(t, "GET", "data?website", ""), "<Key>b</Key></ErrorDocument>"+strings.TrimSuffix(rules, "</RoutingRules>"))

	require.Contains(t, root.Post("website?bucket=data", "kind", "app", "index", "c").Body, "/*, after error 404, gets /c with the status 200")
	require.Contains(t, root.Get("website?bucket=data").Body, `value="app" checked`)
	root.Post("website?bucket=data", "kind", "pages", "index", "c", "error", "c")
	require.Contains(t, s.Call(t, "GET", "data?website", ""), "<Key>c</Key></ErrorDocument>"+rules)
}

func TestAFolderFromMcLosesItsListingToo(t *testing.T) {
	s, root := start(t, "data")
	const everybody = `{"Sid":"","Effect":"Allow","Principal":{"AWS":["*"]},`
	s.Call(t, "PUT", "data?policy", `{"Version":"2012-10-17","Statement":[`+
		everybody+`"Action":["s3:GetBucketLocation"],"Resource":["arn:aws:s3:::data"]},`+
		everybody+`"Action":["s3:ListBucket"],"Resource":["arn:aws:s3:::data"],"Condition":{"StringEquals":{"s3:prefix":["a/","b"]}}},`+
		everybody+`"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::data/a/*","arn:aws:s3:::data/b*"]}]}`)
	status := func(query string) int {
		return consoletest.Visit(t, s.Config.S3[0], "GET", "http://127.0.0.1/data?"+query).Status
	}
	for _, folder := range []string{"a/", "b"} {
		require.Equal(t, http.StatusOK, status("location"))
		require.Equal(t, http.StatusOK, status("prefix="+folder))
		root.Post("unpublish?bucket=data&prefix=" + folder)
		require.Equal(t, http.StatusForbidden, status("prefix="+folder))
	}
	require.Contains(t, root.Get("bucket?bucket=data").Body, `"badge ok">Private`)
}

func TestPublishingReturnsToThePlaceInTheFolder(t *testing.T) {
	s, root := start(t, "data")
	s.Call(t, "PUT", "data/www/x", "x")
	for _, c := range []struct{ prefix, action, level string }{
		{prefix: "www/", action: "publish?"},
		{prefix: "www/", action: "unpublish?"},
		{action: "bucket-public?", level: "read"},
		{prefix: "www/", action: "bucket-public?", level: "none"},
	} {
		place := web.URL("objects", "bucket", "data", "prefix", c.prefix, "search", "x", "sort", "-size", "after", "false.9.0.a")
		form := root.Get(link(t, root.Get(place), "publish?"))
		require.Contains(t, html.UnescapeString(form.Body), place+`">Cancel`, c)
		target := link(t, form, c.action)
		if c.level != "" {
			require.Equal(t, place, link(t, root.Post(target, "level", c.level), "objects?"), c)
		}
		require.Equal(t, place, root.Post(target, "level", c.level, "confirmed", "").URL, c)
	}

	typed := root.Post("publish?bucket=data&search=x&from=folder", "folder", "www")
	require.Equal(t, "objects?bucket=data&prefix=www/", typed.URL, "the search belongs to another folder")
}

func TestTheListAndTheSettingsAgreeHowPublicABucketIs(t *testing.T) {
	s, root := start(t)
	const reads = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::%s/%s"%s}}`
	const network = `,"Condition":{"IpAddress":{"aws:SourceIp":"127.0.0.0/24"}}`
	for name, c := range map[string]struct {
		keys, condition, want string
		isBlocked             bool
	}{
		"whole":   {keys: "*", want: "Public links"},
		"folder":  {keys: "www/*", want: "Partly public"},
		"network": {keys: "*", condition: network, isBlocked: true, want: "Public by policy"},
		"acl":     {want: "Public by ACL"},
		"blocked": {keys: "*", isBlocked: true},
	} {
		s.Call(t, "PUT", name, "")
		if c.keys == "" {
			s.Call(t, "DELETE", name+"?ownershipControls", "")
			s.Call(t, "PUT", name+"?acl", "", "X-Amz-Acl", "public-read")
		} else {
			s.Call(t, "PUT", name+"?policy", fmt.Sprintf(reads, name, c.keys, c.condition))
		}
		if c.isBlocked {
			s.Call(t, "PUT", name+"?publicAccessBlock", "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>")
		}
		for _, page := range []string{"buckets?search=" + name, "bucket?bucket=" + name} {
			got := ""
			for _, m := range regexp.MustCompile(`"badge (?:warn|bad)">(?:<svg.*?</svg>)?(.*?)<`).FindAllStringSubmatch(root.Get(page).Body, -1) {
				got += m[1]
			}
			require.Equal(t, c.want, got, page)
		}
	}
}

func TestConnectShowsWhatTheUserMayDo(t *testing.T) {
	s, root := start(t, "data")
	require.Contains(t, root.Get("connect").Body, "aws s3 mb s3://first")
	reader := s.SignIn(t, s.AddUser(t, "reader", `{"Effect":"Allow","Action":["s3:Get*","s3:List*"],"Resource":"*"}`)).Get("connect").Body
	require.Contains(t, reader, "aws s3 sync s3://data/ downloads")
	require.NotRegexp(t, "s3 mb|create_bucket|upload_file|restic", reader)
	writer := s.SignIn(t, s.AddUser(t, "writer", `{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::data/my in/*"}`)).Get("connect").Body
	require.Contains(t, html.UnescapeString(writer), "docs s3://'data/my in/docs'")
	require.NotRegexp(t, "s3 mb|create_bucket", writer)
}

func TestBucketsSortByNumberAndMatchWildcards(t *testing.T) {
	_, root := start(t, "cam10", "cam9", "webcam1")
	body := root.Get("buckets?search=cam*").Body
	require.Regexp(t, "(?s)cam9.*cam10", body)
	require.NotContains(t, body, "webcam1")
}
