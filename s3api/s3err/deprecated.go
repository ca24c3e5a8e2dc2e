package s3err

// Newf is a former name.
//
// Deprecated: use NewMessage.
func Newf(code Code, message string) *Error { return NewMessage(code, message) }
