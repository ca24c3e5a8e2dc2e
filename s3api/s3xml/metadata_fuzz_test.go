package s3xml

import (
	"encoding/xml"
	"testing"

	"github.com/stretchr/testify/require"
)

// Clients choose the names of metadata, and these become elements of a listing.
func FuzzListedMetadataReadsBack(f *testing.F) {
	f.Add("X-Amz-Meta-A_b.1", `<&>"'ä`)
	f.Add("a><Key", "")
	f.Add("x:a", "\t")
	f.Add("UserMetadata", "]]>")
	f.Fuzz(func(t *testing.T, name, value string) {
		if !IsElementName(name) || !representable(value) {
			return
		}
		m := &ListedMetadata{Headers: []Header{{name, value}}, Tags: value}
		var got struct {
			Headers struct {
				Any []struct {
					XMLName xml.Name
					Value   string `xml:",chardata"`
				} `xml:",any"`
			} `xml:"Contents>UserMetadata"`
			Tags string `xml:"Contents>UserTags"`
		}
		require.NoError(t, xml.Unmarshal((&ListObjects{Name: "b", Objects: []Object{{Key: "k", Metadata: m}}}).AppendXML(nil), &got))
		require.Len(t, got.Headers.Any, 1)
		require.Equal(t, []string{name, value, value}, []string{got.Headers.Any[0].XMLName.Local, got.Headers.Any[0].Value, got.Tags})
	})
}
