package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/harepost/harepost/bench/stages"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

type benchStagesCmd struct {
	Files []string  `arg:"" name:"profile" type:"existingfile" help:"CPU profiles, such as those from bench throughput --profile-dir."`
	CPU   []float64 `name:"cpu-us" sep:"," placeholder:"N" help:"Microseconds of CPU per delivery from bench throughput, one value per profile. Without it, only percentages are shown."`
	JSON  bool      `name:"json" env:"HAREPOST_JSON" help:"Print JSON."`
}

// maxProfiles is the number of profiles that fit side by side on a screen.
const maxProfiles = 8

// Run reads the profiles and prints them side by side.
func (c *benchStagesCmd) Run(sh *terminal.Shell) error {
	if err := c.validate(); err != nil {
		return err
	}
	columns := make([]stages.Column, len(c.Files))
	for i, name := range columnNames(c.Files) {
		b, err := readFile(c.Files[i], stages.Read)
		if err != nil {
			return err
		}
		columns[i] = stages.Column{Name: name, Breakdown: *b}
		if len(c.CPU) > 0 {
			columns[i].PerDelivery = time.Duration(c.CPU[i] * float64(time.Microsecond))
		}
	}
	if c.JSON {
		return stages.WriteJSON(sh.Out, columns)
	}
	return stages.WriteText(sh.Out, columns)
}

func (c *benchStagesCmd) validate() error {
	if len(c.Files) > maxProfiles {
		return fmt.Errorf("%d profiles, at most %d fit side by side", len(c.Files), maxProfiles)
	}
	if len(c.CPU) > 0 && len(c.CPU) != len(c.Files) {
		return fmt.Errorf("--cpu-us has %d numbers for %d profiles", len(c.CPU), len(c.Files))
	}
	for _, us := range c.CPU {
		if !(us > 0 && us < 1e9) { // also rejects NaN
			return errors.New("--cpu-us must be above 0")
		}
	}
	return nil
}

// columnNames returns the file names without ".prof". Ambiguous names keep their directory.
func columnNames(files []string) []string {
	name := func(file string) string { return strings.TrimSuffix(filepath.Base(file), ".prof") }
	count := map[string]int{}
	for _, file := range files {
		count[name(file)]++
	}
	var names []string
	for _, file := range files {
		n := name(file)
		if count[n] > 1 {
			n = strings.TrimSuffix(file, ".prof")
		}
		names = append(names, n)
	}
	return names
}
