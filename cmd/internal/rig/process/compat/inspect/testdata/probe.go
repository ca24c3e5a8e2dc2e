// Package compatprobe makes a catena binary show what help texts and scrapes omit. An overlay adds it to the build.
package compatprobe

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Command returns root. With the argument --compat-probe, it prints all commands and flags instead, and exits.
func Command(root *cobra.Command) *cobra.Command {
	if len(os.Args) == 2 && os.Args[1] == "--compat-probe" {
		facts := map[string]string{}
		addCommand(facts, root, root.Name())
		if err := json.NewEncoder(os.Stdout).Encode(facts); err != nil {
			panic(err)
		}
		os.Exit(0)
	}
	return root
}

func addCommand(facts map[string]string, c *cobra.Command, path string) {
	facts[path] = "command"
	for n := range 5 {
		if c.ValidateArgs(slices.Repeat([]string{"1"}, n)) == nil {
			facts[fmt.Sprintf("%s with %d arguments", path, n)] = "accepted"
		}
	}
	if c.ValidateRequiredFlags() == nil {
		facts[path+" without flags"] = "accepted"
	}
	addFlag := func(f *pflag.Flag) {
		kind := f.Value.Type()
		if f.NoOptDefVal != "" {
			kind += ", by itself " + f.NoOptDefVal
		}
		facts[path+" --"+f.Name] = kind
		if f.Shorthand != "" {
			facts[path+" -"+f.Shorthand] = "--" + f.Name
		}
	}
	c.LocalFlags().VisitAll(addFlag)
	c.InheritedFlags().VisitAll(addFlag)
	for _, sub := range c.Commands() {
		for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
			addCommand(facts, sub, path+" "+name)
		}
	}
}

// Registry returns r. Its scrapes then have a sample of compat_declared for each registered metric, with or without samples.
func Registry(r *prometheus.Registry) *prometheus.Registry {
	r.MustRegister(declarations{r})
	return r
}

type declarations struct{ r *prometheus.Registry }

var (
	declared = prometheus.NewDesc("compat_declared", "A registered metric.", []string{"name", "type", "labels"}, nil)
	// A Desc shows its fields only as text.
	descFields       = regexp.MustCompile(`(?s)fqName: "(\w+)".*constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)
	labelValue, word = regexp.MustCompile(`=".*?"|c\(`), regexp.MustCompile(`\w+`)
)

func (declarations) Describe(chan<- *prometheus.Desc) {}

func (d declarations) Collect(out chan<- prometheus.Metric) {
	seen := map[string]bool{}
	for _, c := range d.collectors() {
		// Only the Go type tells what a vector without samples is.
		kind := map[string]string{
			"*prometheus.CounterVec": "counter", "*prometheus.GaugeVec": "gauge", "*prometheus.HistogramVec": "histogram", "*prometheus.SummaryVec": "summary",
		}[fmt.Sprintf("%T", c)]
		descs := make(chan *prometheus.Desc)
		go func() { c.Describe(descs); close(descs) }()
		for desc := range descs {
			m := descFields.FindStringSubmatch(desc.String())
			if labels := word.FindAllString(labelValue.ReplaceAllString(m[2]+" "+m[3], ""), -1); !seen[m[1]] {
				slices.Sort(labels)
				out <- prometheus.MustNewConstMetric(declared, prometheus.GaugeValue, 1, m[1], kind, strings.Join(labels, ","))
			}
			seen[m[1]] = true
		}
	}
}

// collectors reads private fields of the registry, which has no method for this.
func (d declarations) collectors() (all []prometheus.Collector) {
	field := func(name string) any {
		f := reflect.ValueOf(d.r).Elem().FieldByName(name)
		return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Interface()
	}
	mu := field("mtx").(*sync.RWMutex)
	mu.RLock()
	defer mu.RUnlock()
	for _, c := range *field("collectorsByID").(*map[uint64]prometheus.Collector) {
		all = append(all, c)
	}
	return all
}
