// Package s3xml encodes and decodes the XML documents of the S3 API.
//
// A document has one root element in the namespace http://s3.amazonaws.com/doc/2006-03-01/. It is
// declared as the default namespace, without a prefix, because some clients search for element
// names as strings.
//
// The encoders (AppendXML) write valid XML 1.0, with one exception. Carriage returns, tabs and newlines
// are written as character references. XML 1.0 cannot represent characters such as U+0001 at all. In the
// keys of listings they are written as &#x1;, as Amazon does, which many parsers refuse. A replacement
// such as U+FFFD would be worse: clients continue a listing after the last key that they saw, and would
// silently skip others. Clients that list such keys must use encoding-type=url, as the aws CLI and boto3
// do by default. Everywhere else, such a character becomes U+FFFD.
//
// The decoders (Decode...) describe their documents with the readers of schema.go. They ignore
// namespaces, the case of names, and mostly the name of the root. They return MalformedXML for a DOCTYPE,
// processing instructions, bytes that are not UTF-8, a second root, unknown or repeated elements, text
// between elements, and attributes without a prefix. Every refusal names the line, the path of the
// element and the reason.
//
// Input is read as a stream, and the size of each token is limited (bounded.go). So a decoder
// needs little more memory than its result, whatever the client sends. It stops reading at the
// first element that exceeds a limit.
package s3xml
