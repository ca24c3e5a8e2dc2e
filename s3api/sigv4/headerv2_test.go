package sigv4

import (
	"testing"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/route"

	"github.com/stretchr/testify/require"
)

const v2Date = "Fri, 24 May 2013 00:00:00 GMT"

// headerV2 returns the header lines with an Authorization that signs toSign.
func headerV2(toSign string, pairs ...string) head.Fields {
	return lines(append(pairs, "authorization", "AWS "+exampleKey+":"+signV2(toSign))...)
}

func TestV2Header(t *testing.T) {
	const get, stale, mismatch = "GET\n\n\n" + v2Date + "\n/bkt/k", "Thu, 23 May 2013 23:44:59 GMT", "SignatureDoesNotMatch"
	withAmzDate := func(dateLine, amzDate string, pairs ...string) head.Fields {
		return headerV2("GET\n\n\n"+dateLine+"\nx-amz-date:"+amzDate+"\n/bkt/k", append(pairs, "x-amz-date", amzDate)...)
	}
	for name, c := range map[string]struct {
		target string
		fields head.Fields
		want   string
	}{
		"Date":                       {"/bkt/k", headerV2(get, "date", v2Date), ""},
		"x-amz-date, as s3cmd":       {"/bkt/k", withAmzDate("", "Fri, 24 May 2013 02:00:00 +0200"), ""},
		"x-amz-date in ISO 8601":     {"/bkt/k", withAmzDate("", "20130524T000000Z"), ""},
		"both dates, as documented":  {"/bkt/k", withAmzDate("", v2Date, "date", stale), ""},
		"both dates, as botocore":    {"/bkt/k", withAmzDate(v2Date, v2Date, "date", v2Date), ""},
		"no date":                    {"/bkt/k", headerV2("GET\n\n\n\n/bkt/k"), "AccessDenied"},
		"stale":                      {"/bkt/k", headerV2("GET\n\n\n"+stale+"\n/bkt/k", "date", stale), "RequestTimeTooSkewed"},
		"stale with a new Date":      {"/bkt/k", withAmzDate("", stale, "date", v2Date), "RequestTimeTooSkewed"},
		"stale with an x-amz-date":   {"/bkt/k", headerV2("GET\n\n\n"+stale+"\n/bkt/k", "date", stale, "x-amz-date", v2Date), mismatch},
		"Expires of a URL as a date": {"/bkt/k", withAmzDate("1369353599", v2Date, "date", "1369353599"), mismatch},
		"another key":                {"/bkt/l", headerV2(get, "date", v2Date), mismatch},
		"subresource added":          {"/bkt/k?retention", headerV2(get, "date", v2Date), mismatch},
		"header added":               {"/bkt/k", headerV2(get, "date", v2Date, "x-amz-acl", "private"), mismatch},
		"token added":                {"/bkt/k", headerV2(get, "date", v2Date, "x-amz-security-token", "t"), "InvalidToken"},
		"also presigned":             {"/bkt/k?Signature=a", headerV2(get, "date", v2Date), "InvalidArgument"},
		"no access key":              {"/bkt/k", lines("date", v2Date, "authorization", "AWS :a"), "InvalidArgument"},
		"no signature":               {"/bkt/k", lines("date", v2Date, "authorization", "AWS "+exampleKey+":"), mismatch},
		"call of IAM":                {"/?Action=ListUsers", headerV2("GET\n\n\n"+v2Date+"\n/", "date", v2Date), "InvalidRequest"},
	} {
		_, err := verifierAt(t, exampleTime).Verify(request(t, "GET", "h", c.target, c.fields))
		require.Equal(t, c.want, code(err), name)
	}

	fields := headerV2(get, "date", v2Date)
	res, err := verifierAt(t, exampleTime).Verify(request(t, "GET", "h", "/bkt/k?x-amz-acl=public-read", fields))
	require.NoError(t, err)
	require.Empty(t, res.FromQuery, "the parameter is not signed")
	require.Equal(t, Claim{AccessKey: exampleKey}, ClaimOf(fields, route.Query{}))

	v, err := New(Config{Store: store{exampleKey: exampleSecret}, Now: func() time.Time { return exampleTime }, RefuseSigV2: true})
	require.NoError(t, err)
	_, err = v.Verify(request(t, "GET", "h", "/bkt/k", fields))
	require.Equal(t, "InvalidRequest", code(err))
}

func TestDayWithoutLeadingZero(t *testing.T) {
	got, ok := parseDate("Sat, 2 Jan 2027 03:04:05 GMT")
	require.True(t, ok)
	require.Equal(t, time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC), got)
}
