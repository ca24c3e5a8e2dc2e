package s3xml

import (
	"bytes"
	"encoding/xml"
	"strings"
	"testing"

	"catena/s3api/s3err"

	"github.com/stretchr/testify/require"
)

func TestTagging(t *testing.T) {
	want := []Tag{{" a ", ""}, {"ü", "<&>"}}
	got, err := DecodeTagging(bytes.NewReader(Tagging(want).AppendXML(nil)))
	require.NoError(t, err)
	require.Equal(t, want, got)

	const tag = "<Tag><Key>k</Key><Value>v</Value></Tag>"
	set := func(tags string) string { return "<TagSet>" + tags + "</TagSet>" }
	requireCodes(t, DecodeTagging, "Tagging", map[string]string{
		set(""): "", set(strings.Repeat(tag, MaxTags)): "", set(strings.Repeat(tag, MaxTags+1)): "InvalidTag",
		tag: "MalformedXML", set("") + set(""): "MalformedXML", set("<Tag><Value>v</Value></Tag>"): "MalformedXML",
		set("<Tag><Key>" + strings.Repeat("k", maxToken+1) + "</Key><Value/></Tag>"): "MalformedXML",
	})
}

func TestControlDocuments(t *testing.T) {
	const ns, tags = ` xmlns="http://awss3control.amazonaws.com/doc/2018-08-20/"`, "<Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags>"
	got, err := DecodeTagResource(strings.NewReader("<TagResourceRequest" + ns + ">" + tags + "</TagResourceRequest>"))
	require.NoError(t, err)
	require.Equal(t, declaration+"<ListTagsForResourceResult"+ns+">"+tags+"</ListTagsForResourceResult>", string(ResourceTags(got).AppendXML(nil)))

	var response struct {
		Code string `xml:"Error>Code"`
	}
	require.NoError(t, xml.Unmarshal(AppendControlError(nil, s3err.New(s3err.NoSuchBucket), "/", "id"), &response))
	require.Equal(t, "NoSuchBucket", response.Code)
}
