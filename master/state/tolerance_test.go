package state

import (
	"testing"

	"catena/chain"
)

func TestToleranceOfLayouts(t *testing.T) {
	for name, c := range map[string]struct {
		layout Layout
		want   Tolerance
	}{
		"no store":                    {Layout{}, Tolerance{}},
		"one disk":                    {Layout{Stores: []int{1}, HasWitness: true}, Tolerance{}},
		"a mirror":                    {Layout{Stores: []int{2}}, Tolerance{Data: 1}},
		"a mirror with a witness":     {Layout{Stores: []int{2}, HasWitness: true}, Tolerance{Data: 1, Service: 1}},
		"one copy":                    {Layout{Stores: []int{3}, Factor: 1}, Tolerance{}},
		"2+2":                         {Layout{Stores: []int{4}, Code: chain.Code{K: 2, M: 2}}, Tolerance{Data: 2, Service: 1}},
		"2+2 with a witness":          {Layout{Stores: []int{4}, Code: chain.Code{K: 2, M: 2}, HasWitness: true}, Tolerance{Data: 2, Service: 2}},
		"2+2 on two hosts":            {Layout{Stores: []int{2, 2}, Code: chain.Code{K: 2, M: 2}}, Tolerance{Data: 2}},
		"2+2 on two hosts of three":   {Layout{Stores: []int{3, 3}, Code: chain.Code{K: 2, M: 2}}, Tolerance{Data: 2, Service: 2}},
		"3+1 has copies to spare":     {Layout{Stores: []int{4}, Code: chain.Code{K: 3, M: 1}, HasWitness: true}, Tolerance{Data: 1, Service: 1}},
		"4+2 on three hosts":          {Layout{Stores: []int{2, 2, 2}, Code: chain.Code{K: 4, M: 2}}, Tolerance{Data: 2, Service: 2}},
		"4+4":                         {Layout{Stores: []int{8}, Code: chain.Code{K: 4, M: 4}}, Tolerance{Data: 4, Service: 2}},
		"4+4 with a witness":          {Layout{Stores: []int{8}, Code: chain.Code{K: 4, M: 4}, HasWitness: true}, Tolerance{Data: 4, Service: 4}},
		"a cluster ignores a witness": {Layout{Stores: []int{3, 3, 3}, Code: chain.Code{K: 6, M: 3}, HasWitness: true}, Tolerance{Data: 3, Service: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := c.layout.Tolerance(); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}
