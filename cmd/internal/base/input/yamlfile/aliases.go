package yamlfile

import "github.com/goccy/go-yaml/ast"

// These limits apply to a file whose aliases are replaced by their values.
const (
	maxValues = 1 << 20
	// MaxExpanded is the size of all keys and values together.
	MaxExpanded = 64 << 20
)

// expansion measures a file with its aliases, without copying them.
type expansion struct {
	anchors       map[string]ast.Node
	values, bytes int
}

func checkAliases(file *ast.File) error {
	e := expansion{anchors: map[string]ast.Node{}}
	for _, doc := range file.Docs {
		if doc.Body == nil {
			continue
		}
		if err := e.add(doc.Body, 0); err != nil {
			return err
		}
	}
	return nil
}

// add ends even for an alias that contains itself, because each turn is one level deeper.
func (e *expansion) add(n ast.Node, depth int) error {
	e.values++
	e.bytes += len(n.GetToken().Value)
	if e.values > maxValues || e.bytes > MaxExpanded || depth > maxDepth {
		return excess(lineOf(n.GetToken()), "too many aliases or levels")
	}
	switch v := n.(type) {
	case *ast.LiteralNode:
		e.bytes += len(v.Value.Value)
	case *ast.SequenceNode:
		for _, item := range v.Values {
			if err := e.add(item, depth+1); err != nil {
				return err
			}
		}
	case *ast.MappingNode:
		for _, entry := range v.Values {
			e.bytes += len(entry.Key.GetToken().Value)
			if err := e.add(entry.Value, depth+1); err != nil {
				return err
			}
		}
	case *ast.AnchorNode:
		e.anchors[v.Name.GetToken().Value] = v.Value
		return e.add(v.Value, depth+1)
	case *ast.AliasNode:
		if target, ok := e.anchors[v.Value.GetToken().Value]; ok {
			return e.add(target, depth+1)
		}
	}
	return nil
}
