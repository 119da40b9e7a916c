package cache

import (
	"errors"
	"reflect"
	"testing"
)

func TestHelloOfEachReleaseIsDecodedWithOrWithoutUnknownFields(t *testing.T) {
	for _, tt := range []struct {
		name    string
		sent    hello
		unknown string
	}{
		{"the first release", hello{}, ""},
		{"the first release and unknown fields", hello{}, "fields of a later release"},
		{"a release that can resume", hello{canResume: true}, ""},
		{"limits and unknown fields", hello{canResume: true, acceptsDeltas: true}, "fields of a later release"},
		{"all fields", hello{canResume: true, acceptsDeltas: true, greeting: "hi", witnessLimit: 7}, ""},
	} {
		var got hello
		err := got.unmarshal(append(tt.sent.marshal(), tt.unknown...))
		if err != nil || !reflect.DeepEqual(got, tt.sent) {
			t.Errorf("%s: decoded %+v, %v, want %+v", tt.name, got, err, tt.sent)
		}
	}
}

func TestWelcomeCarriesOldTermsDigestsAndAGreeting(t *testing.T) {
	sent := welcome{resumesSnapshot: true, digests: []digest{{Pos{1, 2}, 3, 4}}, greeting: "hi"}
	for n := range uint64(maxTermsInHello + 2) {
		sent.history = append(sent.history, termSpan{Reign{n + 1, InstanceID{2}}, n + 1})
	}

	var got welcome
	if err := got.unmarshal(sent.marshal()); err != nil || !reflect.DeepEqual(got, sent) {
		t.Errorf("decoded %+v, %v, want %+v", got, err, sent)
	}
}

func TestHelloThatEndsEarlyIsMalformed(t *testing.T) {
	whole := hello{mode: modeFollow}.marshal()
	for size := range whole {
		if err := new(hello).unmarshal(whole[:size]); !errors.Is(err, errMalformed) {
			t.Errorf("decoding %d of %d bytes = %v, want %v", size, len(whole), err, errMalformed)
		}
	}
}

func TestHelloWithTermsOutOfOrderIsMalformed(t *testing.T) {
	sent := hello{history: []termSpan{{Reign{1, InstanceID{2}}, 9}, {Reign{2, InstanceID{2}}, 5}}}
	if err := new(hello).unmarshal(sent.marshal()); !errors.Is(err, errMalformed) {
		t.Errorf("decoding = %v, want %v", err, errMalformed)
	}
}
