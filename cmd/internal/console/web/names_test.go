package web_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/web"
)

func TestNamesSortAsPeopleExpect(t *testing.T) {
	for _, list := range []string{
		"Äpfel apple Banana", "file file0 file1 File2 file9 file10 file0011 file100 file99999999999999999999999",
		"v0.9 v0.10 v1.0.2 v1.0.10 v1.1 v2.0 v10.0", "img0.png img1.png img2.png img10.png", "0 0a 1 1a 2 10 a", "2026-01-09 2026-01-10 2026-10-01",
		"Łódź Mainz Øre Paris Übergröße Ufer Zebra", "Арбуз ёж Жук яблоко", "Άλφα βήτα Ωμέγα", "第2章 第10章", "ب٢ ب١٠", "a a.txt ab",
	} {
		names := strings.Fields(list)
		for i, a := range names {
			for j, b := range names {
				assert.Equal(t, cmp.Compare(i, j), web.CompareNames(a, b), "%s and %s", a, b)
			}
		}
	}
}

// A page ends at a name, so an order with a cycle would hide entries.
func FuzzNamesHaveATotalOrder(f *testing.F) {
	f.Add("a0b", "a00", "A1")
	f.Add("u\u0308", "ü", "\xff")
	f.Fuzz(func(t *testing.T, a, b, c string) {
		require.Equal(t, a == b, web.CompareNames(a, b) == 0)
		require.Equal(t, web.CompareNames(a, b), -web.CompareNames(b, a))
		if web.CompareNames(a, b) < 0 && web.CompareNames(b, c) < 0 {
			require.Negative(t, web.CompareNames(a, c))
		}
	})
}

func TestSearch(t *testing.T) {
	for _, c := range []struct{ text, matching, others string }{
		{"*.txt", "a.txt .txt B.TXT all*.txt.bak", "a.txt.bak atxt"},
		{"img-??.*", "IMG-01.png img-äö.", "img-1.png my-img-01.png"},
		{"a[1](+", "ba[1](+c", "a1"},
		{`\*`, `\a a\*`, "a *"},
		{"ΟΔΟΣ", "οδος οδοσ", "οδο"},
		{"mül", "Mu\u0308ller", "Muller"},
	} {
		matches := web.Matcher(c.text)
		for _, name := range strings.Fields(c.matching) {
			assert.True(t, matches(name), "%s in %s", c.text, name)
		}
		for _, name := range strings.Fields(c.others) {
			assert.False(t, matches(name), "%s in %s", c.text, name)
		}
	}
}
