package yamlfile

import (
	"errors"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"catena/cmd/internal/base/input"
)

const (
	// MaxSize is the size of the largest text.
	MaxSize = 1 << 20
	// MaxErrors is how many problems of a file a caller should report. A file can have one in every other byte.
	MaxErrors = 20

	maxDepth     = 32
	maxDocuments = 100
	// firstPrefix is the number of bytes that are checked first.
	firstPrefix = 16 << 10
)

// Error is why a text is refused.
type Error struct {
	// Line is 0 if the problem has no place.
	Line int
	// Message may quote a key or a value, but never a line.
	Message string
	// IsExcess is set for a limit, and clear for a mistake in the syntax.
	IsExcess bool
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Message) }

func excess(line int, format string, args ...any) error {
	return &Error{Line: line, Message: fmt.Sprintf(format, args...), IsExcess: true}
}

// Parse returns the syntax tree of a text from input.Decode. All aliases in it can be expanded. Errors are of type *Error.
func Parse(text string) (*ast.File, error) {
	if len(text) > MaxSize {
		return nil, excess(0, "the file is larger than %s", input.Size(MaxSize))
	}
	if err := checkText(text); err != nil {
		return nil, err
	}
	// A token takes about 200 bytes, and can be one character. So an excess at the start is refused before the rest has tokens.
	// The added words complete an anchor at the cut, which would hide the prefix behind a mistake in the syntax.
	for n := firstPrefix; 2*n < len(text); n *= 4 {
		if _, err := tokenize(text[:n] + "x x"); err != nil {
			return nil, err
		}
	}
	tokens, err := tokenize(text)
	if err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil {
		return nil, syntaxError(err)
	}
	if err := checkAliases(file); err != nil {
		return nil, err
	}
	return file, nil
}

func tokenize(text string) (token.Tokens, error) {
	if countSymbols(text) > maxSymbols {
		return nil, excess(0, "more than %d commas, brackets and other symbols", maxSymbols)
	}
	tokens := lexer.Tokenize(text)
	return tokens, checkTokens(tokens)
}

// Lines returns the lines of a text for messages. It omits what exceeds MaxSize.
func Lines(text string) []string { return strings.Split(text[:min(len(text), MaxSize)], "\n") }

func syntaxError(err error) error {
	if syntax, ok := errors.AsType[yaml.Error](err); ok && syntax.GetToken() != nil {
		return &Error{Line: lineOf(syntax.GetToken()), Message: fmt.Sprintf("%.200s", syntax.GetMessage())}
	}
	return &Error{Message: "not valid YAML"}
}

func lineOf(t *token.Token) int { return t.Position.Line }
