package hook

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// DataDog's Orchestrion instruments a program with calls to the functions in this file, as configured in
// orchestrion.yml. Orchestrion does not know the types of messages and receivers, so these functions inspect
// them at run time. Programs built with `interlok-ha weave` do not include this file.

var steps sync.Map // all steps created in this file: a map from Step to *Step

// sharedStep returns the step with the given kind and name, and creates it on first use.
func sharedStep(kind, name string, fenced bool) *Step {
	s := New(kind, name, fenced)
	first, _ := steps.LoadOrStore(*s, s)
	return first.(*Step)
}

// Method is called at the start of an instrumented method that processes a message. It begins a profiler
// step, which is named after the receiver's type.
func Method(ctx context.Context, kind string, receiver, message any) (context.Context, *Span) {
	if beginInProfiler == nil && theReporter() == nil {
		return ctx, nil
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(fmt.Sprintf("%T", receiver), "*"), "[")
	return sharedStep(kind, strings.TrimPrefix(name, "main."), false).Begin(ctx, func() string { return idOf(message) })
}

// Function is called at the start of a function that has a //profiler:step directive, and begins a profiler
// step. It receives the function's name and the directive's arguments. The first argument, if any, replaces
// that name as the name of the step. The later arguments may name the kind of the step, and "fence" among them requests
// a publish fence. The default kind is [Producer] with a fence, and [Service] without one.
func Function(ctx context.Context, name string, words ...string) (context.Context, *Span) {
	if len(words) > 0 && words[0] != "" {
		name = words[0]
	}

	kind := Service
	fenced := len(words) > 1 && slices.Contains(words[1:], "fence")
	if fenced {
		kind = Producer
	}
	for _, k := range []string{Workflow, Channel, Consumer, Service, Producer} {
		if len(words) > 1 && slices.Contains(words[1:], k) {
			kind = k
		}
	}

	return sharedStep(kind, name, fenced).Begin(ctx, nil)
}

// idOf returns the id of a message of any type, or "" if it has none.
func idOf(message any) string {
	v := reflect.ValueOf(message)
	if !v.IsValid() {
		return ""
	}

	for _, word := range []string{"ID", "Id", "GetID", "GetId", "MessageID", "UniqueID", "GetUniqueID", "UUID"} {
		if m := v.MethodByName(word); m.IsValid() && m.Type().NumIn() == 0 && m.Type().NumOut() == 1 {
			if text, ok := asText(m.Call(nil)[0]); ok {
				return text
			}
		}
		if s := reflect.Indirect(v); s.Kind() == reflect.Struct {
			if f := s.FieldByName(word); f.IsValid() && f.CanInterface() {
				if text, ok := asText(f); ok {
					return text
				}
			}
		}
	}
	return ""
}

// asText returns v if it is a string, or else the result of its String method. It returns false if v has neither.
func asText(v reflect.Value) (string, bool) {
	if v.Kind() == reflect.String {
		return v.String(), true
	}
	s, ok := v.Interface().(fmt.Stringer)
	if !ok {
		return "", false
	}
	return s.String(), true
}
