package sqs

import (
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"maps"
	"net/http"
	"slices"
	"strings"

	"catena/s3api/s3err"
)

// Result is the outcome of a call. Each action sets only its own fields. The method XML writes those with the tag xml:"-" itself.
type Result struct {
	URL        string     `json:"QueueUrl,omitempty" xml:"-"`
	URLs       []string   `json:"QueueUrls,omitempty" xml:"-"`
	NextToken  string     `json:",omitempty" xml:",omitempty"`
	Attributes Attributes `json:",omitempty" xml:"Attribute,omitempty"`
	Messages   []Message  `json:",omitempty" xml:"Message"`
	// Both lists of a batch are present even if they are empty, which some SDKs require.
	Successful []Success `json:",omitzero" xml:"-"`
	Failed     []Failure `json:",omitzero" xml:"BatchResultErrorEntry"`
}

// Message is a message that a consumer receives.
type Message struct {
	ID         string `json:"MessageId" xml:"MessageId"`
	Handle     string `json:"ReceiptHandle" xml:"ReceiptHandle"`
	MD5OfBody  string
	Body       string
	Attributes Attributes `json:",omitempty" xml:"Attribute,omitempty"`
}

// nonCharacters escapes what JSON allows and XML does not. A body is JSON, so its meaning stays the same.
var nonCharacters = strings.NewReplacer("\uFFFE", `\ufffe`, "\uFFFF", `\uffff`)

// SetBody sets the body, which must be JSON, and the digest that SDKs verify.
func (m *Message) SetBody(body string) {
	m.Body = nonCharacters.Replace(strings.ToValidUTF8(body, "\uFFFD"))
	sum := md5.Sum([]byte(m.Body))
	m.MD5OfBody = hex.EncodeToString(sum[:])
}

// Success is an entry of a batch that has succeeded.
type Success struct {
	ID string `json:"Id" xml:"Id"`
}

// Failure is an entry of a batch that has failed.
type Failure struct {
	ID          string `json:"Id" xml:"Id"`
	SenderFault bool
	Code        s3err.Code
	Message     string
}

// ResultOf returns the result of an action on the request's entries, given their Err.
func ResultOf(r *Request) (*Result, error) {
	if !r.Action.IsBatch() {
		return &Result{}, r.Entries[0].Err
	}
	result := &Result{Successful: []Success{}, Failed: []Failure{}}
	for _, entry := range r.Entries {
		if entry.Err == nil {
			result.Successful = append(result.Successful, Success{ID: entry.ID})
			continue
		}
		e := s3err.From(entry.Err)
		isSenderFault := e.Status < http.StatusInternalServerError
		result.Failed = append(result.Failed, Failure{ID: entry.ID, SenderFault: isSenderFault, Code: e.Code, Message: e.Message})
	}
	return result, nil
}

// Attributes are those of a queue or of a message.
type Attributes map[string]string

// Select deletes from all the attributes that the client has not asked for, and returns it.
func (r *Request) Select(all Attributes) Attributes {
	maps.DeleteFunc(all, func(name, _ string) bool { return !r.Wants(name) })
	return all
}

// MarshalXML writes an element for each attribute.
func (a Attributes) MarshalXML(e *xml.Encoder, start xml.StartElement) error {
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if err := e.EncodeElement(struct{ Name, Value string }{name, a[name]}, start); err != nil {
			return err
		}
	}
	return nil
}

// JSON returns the body of a response in the JSON protocol.
func (r *Result) JSON() ([]byte, error) { return json.Marshal(r) }

// XML returns the body of a response in the query protocol.
func (r *Result) XML(action Action, requestID string) ([]byte, error) {
	type success struct {
		XMLName xml.Name
		Success
	}
	type result struct {
		XMLName    xml.Name
		URLs       []string `xml:"QueueUrl"`
		Successful []success
		*Result
	}
	doc := struct {
		XMLName   xml.Name
		Namespace string `xml:"xmlns,attr"`
		Result    *result
		RequestID string `xml:"ResponseMetadata>RequestId"`
	}{
		XMLName:   xml.Name{Local: string(action) + "Response"},
		Namespace: "http://queue.amazonaws.com/doc/2012-11-05/",
		RequestID: requestID,
	}
	if action != DeleteMessage && action != ChangeMessageVisibility {
		doc.Result = &result{XMLName: xml.Name{Local: string(action) + "Result"}, URLs: r.URLs, Result: r}
	}
	if r.URL != "" {
		doc.Result.URLs = []string{r.URL}
	}
	for _, s := range r.Successful {
		doc.Result.Successful = append(doc.Result.Successful, success{xml.Name{Local: string(action) + "ResultEntry"}, s})
	}
	body, err := xml.Marshal(doc)
	return append([]byte(xml.Header), body...), err
}
