package harnesstest

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// A recorder stands for the test that calls a helper, and keeps how it ended.
type recorder struct {
	testing.TB
	result string
}

func (r *recorder) Helper()           {}
func (r *recorder) Log(args ...any)   { r.result = "logged: " + fmt.Sprint(args...) }
func (r *recorder) Error(args ...any) { r.result = "failed: " + fmt.Sprint(args...) }

func (r *recorder) Skip(args ...any) {
	r.result = "skipped: " + fmt.Sprint(args...)
	runtime.Goexit()
}

func (r *recorder) Fatal(args ...any) {
	r.result = "ended: " + fmt.Sprint(args...)
	runtime.Goexit()
}

// resultOf calls a helper for a recorder.
func resultOf(f func(testing.TB)) string {
	r := &recorder{result: "continued"}
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(r)
	}()
	<-done
	return r.result
}

func TestMissingToolFailsOnlyIfStrict(t *testing.T) {
	t.Setenv("CI", "true") // as every hosted service does
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "present"), []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	helpers := map[string]func(testing.TB){
		"missing":  func(t testing.TB) { Missing(t, "no %s", "disk") },
		"leaveout": func(t testing.TB) { LeaveOut(t, "no %s", "disk") },
		"absent":   func(t testing.TB) { Need(t, "present", "absent-1", "absent-2") },
		"present":  func(t testing.TB) { Need(t, "present") },
	}
	f := func(strict, helper, want, text string) {
		t.Helper()
		t.Setenv("HAREPOST_TEST_STRICT", strict)
		if got := resultOf(helpers[helper]); !strings.HasPrefix(got, want) || !strings.Contains(got, text) {
			t.Errorf("%s with HAREPOST_TEST_STRICT=%q: %q, want %q with %q", helper, strict, got, want, text)
		}
	}
	for _, strict := range []string{"", "false"} {
		f(strict, "missing", "skipped: ", "no disk")
		f(strict, "leaveout", "logged: ", "no disk")
		f(strict, "absent", "skipped: ", "install absent-1, absent-2")
		f(strict, "present", "continued", "")
	}
	f("true", "missing", "ended: ", "no disk")
	f("true", "leaveout", "failed: ", "no disk")
	f("true", "absent", "ended: ", "install absent-1, absent-2")
	f("true", "present", "continued", "")
}

// Administrators' commands are not on everyone's PATH.
func TestNeedFindsCommandsInSbin(t *testing.T) {
	t.Setenv("HAREPOST_TEST_STRICT", "true")
	t.Setenv("PATH", "/usr/bin:/bin")
	Need(t, "ip", "losetup")
	if path := os.Getenv("PATH"); path != "/usr/bin:/bin:/usr/sbin:/sbin" {
		t.Errorf("PATH=%s", path)
	}
}
