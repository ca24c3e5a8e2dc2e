package foreign

import (
	"maps"
	"mime"
	"slices"
	"strings"
	"unicode/utf8"

	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/protocol"
)

// This file adapts the user's metadata to targets that refuse or change bytes beyond ASCII, and undoes that for comparisons and
// copy-back.

const (
	// etagHeader has the ETag here, on a copy whose own ETag differs.
	etagHeader = protocol.MetaPrefix + "catena-etag"
	// encodedHeader names the values that were encoded for the target. That tells them from those that a client has encoded.
	encodedHeader = protocol.MetaPrefix + "catena-encoded"
	// latinSuffix follows a name in encodedHeader if its value was not UTF-8. Each of its bytes was then sent as a character.
	latinSuffix = ":latin1"
	// maxMetadata is what S3 allows for the names and values of the user's metadata.
	maxMetadata = 2 << 10
)

func isUserHeader(name string) bool {
	return strings.HasPrefix(name, protocol.MetaPrefix) && name != etagHeader && name != encodedHeader
}

// metadataToSend returns the user's metadata of a version. With onlyASCII, it encodes the other values by RFC 2047.
func metadataToSend(v plan.Version, onlyASCII bool) map[string]string {
	sent := map[string]string{}
	var encoded []string
	for _, name := range slices.Sorted(maps.Keys(v.Headers)) {
		if !isUserHeader(name) {
			continue
		}
		value := v.Headers[name]
		sent[name] = value
		word := mime.BEncoding.Encode("UTF-8", asUTF8(value))
		if !onlyASCII || word == value {
			continue
		}
		sent[name] = word
		if !utf8.ValidString(value) {
			name += latinSuffix
		}
		encoded = append(encoded, strings.TrimPrefix(name, protocol.MetaPrefix))
	}
	if names := strings.Join(encoded, " "); names != "" && hasRoom(sent, encodedHeader, names) {
		sent[encodedHeader] = names
	}
	return sent
}

// decodeMetadata undoes the encoding of metadataToSend in the headers of a copy.
func decodeMetadata(headers map[string]string) {
	for name := range strings.FieldsSeq(headers[encodedHeader]) {
		name, isLatin := strings.CutSuffix(protocol.MetaPrefix+name, latinSuffix)
		text, err := new(mime.WordDecoder).DecodeHeader(headers[name])
		if err != nil || text == "" || strings.ContainsAny(text, "\r\n\x00") { // no header here can have had that
			continue
		}
		if isLatin {
			text = asLatin1(text)
		}
		headers[name] = text
	}
	delete(headers, encodedHeader)
}

// asUTF8 reads a value that is not UTF-8 as Latin-1.
func asUTF8(value string) string {
	if utf8.ValidString(value) {
		return value
	}
	var text []rune
	for _, b := range []byte(value) {
		text = append(text, rune(b))
	}
	return string(text)
}

func asLatin1(text string) string {
	var value []byte
	for _, r := range text {
		value = append(value, byte(r))
	}
	return string(value)
}

// hasRoom reports whether S3 allows one more entry in the metadata.
func hasRoom(metadata map[string]string, name, value string) bool {
	size := len(name) + len(value)
	for name, value := range metadata {
		size += len(name) + len(value)
	}
	return size <= maxMetadata
}

// userMetadata returns the user's metadata without what services change: the encoding of text, spaces, and empty values.
func userMetadata(v plan.Version) map[string]string {
	user := map[string]string{}
	for name, value := range v.Headers {
		value = asUTF8(value)
		if decoded, err := new(mime.WordDecoder).DecodeHeader(value); err == nil {
			value = decoded
		}
		value = strings.Join(strings.Fields(value), " ")
		if isUserHeader(name) && value != "" {
			user[name] = value
		}
	}
	return user
}
