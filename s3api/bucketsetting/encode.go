package bucketsetting

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"catena/chain"
	"catena/chain/lifecycle"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
	"catena/s3api/website"
)

// Encode validates the document of a setting for which IsDocument is true. It returns the write that stores it, without a bucket.
func (s *Setting) Encode(doc io.Reader) (objects.PutSetting, error) {
	value, err := s.Recode(doc)
	put := objects.PutSetting{Name: s.Stored, Value: value, NeedsFeature: s.feature}
	if err == nil && s == Website && servesObjectsByRule(value) {
		put.NeedsFeature = chain.FeaturePeople // the level of the first release whose gateways can read such a rule
	}
	return put, err
}

func servesObjectsByRule(doc []byte) bool {
	site, _ := s3xml.DecodeWebsite(bytes.NewReader(doc)) // Recode has validated it
	return slices.ContainsFunc(site.Rules, website.Rule.ServesObject)
}

// ErrLargeLifecycle means that lifecycle rules do not fit into a stored setting.
var ErrLargeLifecycle = fmt.Errorf("the lifecycle rules take more than %d bytes", objects.MaxSetting)

// EncodeLifecycle is like Encode for lifecycle rules. The error is a *lifecycle.Error or ErrLargeLifecycle.
func EncodeLifecycle(c *lifecycle.Config) (objects.PutSetting, error) {
	if err := c.Validate(); err != nil {
		return objects.PutSetting{}, err
	}
	value := lifecycle.Encode(c)
	if len(value) > objects.MaxSetting {
		return objects.PutSetting{}, ErrLargeLifecycle
	}
	return objects.PutSetting{
		Name: Lifecycle.Stored, Value: value, NeedsCode: lifecycle.HasTransitions(c.Rules), NeedsFeature: lifecycle.Feature(c.Rules),
	}, nil
}

// recode returns the Recode of a setting whose decoder has all its checks.
func recode[T interface{ AppendXML([]byte) []byte }](decode func(io.Reader) (T, error)) func(io.Reader) ([]byte, error) {
	return func(r io.Reader) ([]byte, error) {
		x, err := decode(r)
		if err != nil {
			return nil, err
		}
		return x.AppendXML(nil), nil
	}
}

func recodeCORS(r io.Reader) ([]byte, error) {
	rules, err := s3xml.DecodeCORS(r)
	if err != nil {
		return nil, err
	}
	doc := s3xml.CORS(rules).AppendXML(nil)
	if len(doc) > s3xml.MaxCORS { // escaping has made it too long for the decoder
		return nil, s3err.NewMessage(s3err.MaxMessageLengthExceeded, "A CORS configuration can have at most 64 KiB, with all special characters escaped.")
	}
	return doc, nil
}

func recodeWebsite(r io.Reader) ([]byte, error) {
	doc, err := recode(s3xml.DecodeWebsite)(r)
	if len(doc) > 128<<10 {
		return nil, s3err.NewMessage(s3err.MaxMessageLengthExceeded, "A website configuration can have at most 128 KiB.")
	}
	return doc, err
}
