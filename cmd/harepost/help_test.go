package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

func TestHelpIsOneScreenThatNamesEveryCommand(t *testing.T) {
	t.Parallel()
	_, help, _ := runHere(t, "--help")
	if lines := strings.Count(help, "\n"); lines > 40 {
		t.Errorf("%d lines; mark a rare command as brief:\n%s", lines, help)
	}
	for line := range strings.Lines(help) {
		if len(line) > 80+len("\n") {
			t.Errorf("wider than 80 columns; shorten the first sentence: %s", line)
		}
	}
	for _, command := range commandModel(t).Model.Children {
		if !regexp.MustCompile(`(?m)(^  ` + command.Name + `  |[ ,] ` + command.Name + `(,|$))`).MatchString(help) {
			t.Errorf("%s is missing; give it a task tag", command.Name)
		}
	}
}

func TestHelpTopicsListEveryCommandAndExitStatus(t *testing.T) {
	t.Parallel()
	status, all, _ := runHere(t, "help", "all")
	if status != exit.OK || !strings.HasSuffix(all, exit.Help) {
		t.Errorf("help all: status %d\n%s", status, all)
	}
	for _, command := range commandModel(t).Model.Leaves(true) {
		if !strings.Contains(all, "\n  "+command.Path()) {
			t.Errorf("help all lacks %s", command.Path())
		}
	}
	if status, text, _ := runHere(t, "help", "exit-status"); status != exit.OK || text != exit.Help {
		t.Errorf("help exit-status: status %d\n%s", status, text)
	}
}
