package benchmark

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"catena/bench"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/cli"
)

func benchCompareCommand(env cli.Env) *cobra.Command {
	var out *cli.Output
	c := &cobra.Command{
		Use: "compare A.json [B.json]", Short: "Print the ratios of two reports, or of the two endpoints in one",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) < 1 || len(args) > 2 {
				return cli.Usage(errors.New("compare: name one report with two endpoints, or two reports"))
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			reports, err := readReports(env, args)
			if err != nil {
				return err
			}
			return writeComparison(out, reports...)
		},
	}
	out = cli.AddOutput(c, env)
	return c
}

func writeComparison(out *cli.Output, reports ...bench.Report) error {
	nameA, nameB, x, y, paired, err := bench.Sides(reports...)
	if err != nil {
		return err
	}
	ratios := bench.Compare(x, y, paired)
	if len(ratios) == 0 {
		return errors.New("the reports have no operation in common")
	}
	if out.AsJSON {
		return cli.PrintJSON(out.W, map[string]any{"a": nameA, "b": nameB, "ratios": ratios})
	}
	fmt.Fprintf(out.W, "\nratios B/A: A is %s, B is %s\n", nameA, nameB)
	return bench.WriteRatios(out.W, "A", "B", ratios)
}

func benchPlotCommand(env cli.Env) *cobra.Command {
	var names map[string]string
	c := &cobra.Command{
		Use: "plot REPORT.json...", Short: "Draw reports as an SVG image, with the endpoints side by side",
		Long: "Draw the rate and the server's CPU time of every operation as an SVG image, with the endpoints side by side.\n" +
			"Reports of the same endpoint are repeated runs: the image shows the median and the range of each value. All\n" +
			"reports need the same settings and the same machine. If different servers had the same address, run `catena bench`\n" +
			"with --name to tell them apart.",
		Example: "  catena bench plot --name 127.0.0.1:9000=Catena --name 127.0.0.1:9100=MinIO run-*.json > figures.svg",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usage(errors.New("plot: name at least one report"))
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			reports, err := readReports(env, args)
			if err != nil {
				return err
			}
			image, err := bench.Plot(reports, names)
			if err != nil {
				return err
			}
			_, err = env.Stdout.Write(image)
			return err
		},
	}
	c.Flags().StringToStringVar(&names, "name", nil, "`old=new` name of an endpoint, by default its address; several allowed")
	return c
}

// maxReportFile is large, because the report of a long run has many intervals.
const maxReportFile = 64 << 20

func readReports(env cli.Env, args []string) ([]bench.Report, error) {
	paths, err := env.Paths(args)
	if err != nil {
		return nil, err
	}
	var reports []bench.Report
	for _, path := range paths {
		file, err := input.ReadUpTo(path, maxReportFile)
		if err != nil {
			return nil, err
		}
		rep, err := bench.Read(strings.NewReader(input.Decode(file)))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		reports = append(reports, rep)
	}
	return reports, nil
}
