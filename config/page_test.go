package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/manual"
)

const protocol33 = "Protocol 3.3"

// subjects are the sections of the page. A key belongs to the first one that has a prefix of its name.
var subjects = []struct{ title, guide, prefixes string }{
	{"Names and state", "machines.md", "cluster name state."},
	{"Network", "setup.md#network-and-firewall", "group port interface peers ttl address"},
	{"Keys", "operating.md#change-the-key", "key"},
	{"Election", "setup.md#who-votes",
		"delay retries candidate quorum vote witness isolation trust. alone. on. slave. failback"},
	{"The service", "command.md", "workload. health. notify. fence."},
	{"HTTP API", "monitor.md", "admin."},
	{"Cache", "cache.md", "cache."},
	{"Messages and workflows", "hooks.md", "profiler. flow. com.adaptris.profiler."},
	{protocol33, "migrating-from-interlok.md#two-protocols", ""},
}

func subjectOf(k keySpec) string {
	if k.Design == Design33 {
		return protocol33
	}
	begins := func(prefix string) bool { return strings.HasPrefix(strings.TrimPrefix(k.Name, "failover."), prefix) }
	for _, s := range subjects {
		if slices.ContainsFunc(strings.Fields(s.prefixes), begins) {
			return s.title
		}
	}
	return ""
}

func TestReference(t *testing.T) {
	rows := map[string]string{}
	for _, k := range allKeys() {
		rows[subjectOf(k)] += manual.Row(manual.Code(k.Name), manual.Code(k.Default), k.kind.name, k.Help)
	}
	if rows[""] != "" {
		t.Errorf("add a prefix to subjects for these keys:\n%s", rows[""])
	}
	page := "# Settings\n\nA setting comes from [a file, the environment or `--set`](setup.md#settings). " +
		"`interlok-ha config show FILE` lists the values in effect, and their origins.\n"
	for _, s := range subjects {
		page += "\n## " + s.title + "\n\nSee also [the guide](" + s.guide + ").\n" +
			manual.Header("key", "default", "value", "meaning") + rows[s.title]
	}
	manual.Generated(t, "docs/settings.md", page)
}
