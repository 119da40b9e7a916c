package workload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestEveryKindOfProgramNamesWhatIsWrongWithItsScript(t *testing.T) {
	for text, want := range map[string]string{
		"#!/bin/sh\r\nexit 0\r\n": "(CR LF)",
		"#! /no/such/shell -e\n":  `the interpreter "/no/such/shell"`,
		"exit 0\n":                "neither a program",
	} {
		command := []string{filepath.Join(t.TempDir(), "script")}
		if err := os.WriteFile(command[0], []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}

		service, err := startNow(Config{Command: command}, Reign{}, hour())
		if err != nil {
			t.Fatal(err)
		}
		for kind, err := range map[string]error{
			"service":      finish(t, service).Err,
			"health check": Once(t.Context(), command, nil),
			"notification": Notify(t.Context(), time.Minute, command, nil),
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the %s %q fails with %v, want %q", kind, text, err, want)
			}
		}
	}
}

func TestCheckInterpreter(t *testing.T) {
	for text, isFaulty := range map[string]bool{
		"#!/usr/bin/env sh\r\n": true,
		"#!/usr/bin/env sh\n":   false,
		"#!/bin/sh\necho\r\n":   false,
		"#!\n":                  false,
	} {
		script := filepath.Join(t.TempDir(), "script")
		if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := CheckInterpreter(script); (err != nil) != isFaulty {
			t.Errorf("the check of %q returns %v, want an error: %v", text, err, isFaulty)
		}
	}
}
