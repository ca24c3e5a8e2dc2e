package main

import (
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
	"golang.org/x/tools/go/ssa/ssautil"
	"golang.org/x/tools/go/types/typeutil"
)

// flow finds the values that an interface value may hold. It does not tell the instances of a struct apart,
// and assumes that a function value may be any function with its signature.
type flow struct {
	calls []ssa.CallInstruction
	// values has the functions that are used as values, by signature.
	values typeutil.Map
	// stored has the values that are assigned to each field or variable.
	stored map[any][]ssa.Value
}

func newFlow(prog *ssa.Program) *flow {
	f := &flow{stored: map[any][]ssa.Value{}}
	for fn := range ssautil.AllFunctions(prog) {
		for _, block := range fn.Blocks {
			for _, instr := range block.Instrs {
				f.add(instr)
			}
		}
	}
	return f
}

func (f *flow) add(instr ssa.Instruction) {
	var called *ssa.Value
	switch instr := instr.(type) {
	case ssa.CallInstruction:
		f.calls, called = append(f.calls, instr), &instr.Common().Value
	case *ssa.Store:
		f.stored[location(instr.Addr)] = append(f.stored[location(instr.Addr)], instr.Val)
	}
	for _, operand := range instr.Operands(nil) {
		if fn, ok := (*operand).(*ssa.Function); ok && operand != called {
			same, _ := f.values.At(fn.Signature).([]*ssa.Function)
			f.values.Set(fn.Signature, append(same, fn))
		}
	}
}

// location returns the field or variable at an address.
func location(addr ssa.Value) any {
	switch addr := addr.(type) {
	case *ssa.FieldAddr:
		return addr.X.Type().Underlying().(*types.Pointer).Elem().Underlying().(*types.Struct).Field(addr.Field)
	case *ssa.FreeVar:
		fn := addr.Parent()
		if fn.Parent() != nil {
			for _, r := range *fn.Referrers() {
				if closure, ok := r.(*ssa.MakeClosure); ok {
					return location(closure.Bindings[slices.Index(fn.FreeVars, addr)])
				}
			}
		}
	}
	return addr
}

func (f *flow) callees(call ssa.CallInstruction) (callees []*ssa.Function) {
	c := call.Common()
	if callee := c.StaticCallee(); callee != nil {
		return []*ssa.Function{callee}
	}
	if !c.IsInvoke() {
		callees, _ = f.values.At(c.Signature()).([]*ssa.Function)
	}
	return callees
}

// sources returns the concrete values that v may hold.
func (f *flow) sources(v ssa.Value) (concrete []ssa.Value) {
	seen := map[ssa.Value]bool{}
	for queue := []ssa.Value{v}; len(queue) > 0; queue = queue[1:] {
		switch v := queue[0]; {
		case seen[v]:
		case types.IsInterface(v.Type()):
			queue = append(queue, f.predecessors(v)...)
		default:
			concrete = append(concrete, v)
		}
		seen[queue[0]] = true
	}
	return concrete
}

func (f *flow) predecessors(v ssa.Value) (from []ssa.Value) {
	switch v := v.(type) {
	case *ssa.MakeInterface:
		return []ssa.Value{v.X}
	case *ssa.ChangeInterface:
		return []ssa.Value{v.X}
	case *ssa.ChangeType:
		return []ssa.Value{v.X}
	case *ssa.Phi:
		return v.Edges
	case *ssa.Field:
		return f.stored[v.X.Type().Underlying().(*types.Struct).Field(v.Field)]
	case *ssa.UnOp:
		if v.Op == token.MUL {
			return f.stored[location(v.X)]
		}
	case *ssa.Call:
		return f.results(v, 0)
	case *ssa.Extract:
		if call, ok := v.Tuple.(*ssa.Call); ok {
			return f.results(call, v.Index)
		}
	case *ssa.Parameter:
		fn := v.Parent()
		for _, call := range f.calls {
			if slices.Contains(f.callees(call), fn) {
				from = append(from, call.Common().Args[slices.Index(fn.Params, v)])
			}
		}
	}
	return from
}

func (f *flow) results(call *ssa.Call, index int) (results []ssa.Value) {
	for _, fn := range f.callees(call) {
		for _, block := range fn.Blocks {
			if ret, ok := block.Instrs[len(block.Instrs)-1].(*ssa.Return); ok {
				results = append(results, ret.Results[index])
			}
		}
	}
	return results
}
