package adminserver

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// markTexts sets each text in v to its own path between two marks, and gives each list one item.
func markTexts(v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		markTexts(v.Elem(), path)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		markTexts(v.Index(0), path)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				markTexts(value, path+"."+field.Name)
			}
		}
	case reflect.String:
		v.SetString("§" + path + "§")
		if items, isList := v.Type().MethodByName("Items"); isList {
			list := reflect.New(items.Type.Out(0))
			markTexts(list.Elem(), path)
			text, _ := json.Marshal(list.Interface()) // All items can be encoded.
			v.SetString(string(text))
		}
	}
}

// markedNode answers with a mark in each text.
type markedNode struct{ *fakeNode }

func marked[T any]() (value T) {
	markTexts(reflect.ValueOf(&value).Elem(), "")
	return value
}

func (markedNode) History(context.Context) admin.History { return marked[admin.History]() }

func (markedNode) Members() admin.Members { return marked[admin.Members]() }

func (markedNode) Status() admin.Status {
	s := marked[admin.Status]()
	s.Instance.State = admin.StateSlave // The probes then give the reason why it is not ready.
	return s
}

// marksIn returns the paths of the marked texts in an answer.
func marksIn(answer string) []string {
	found := map[string]bool{}
	for _, m := range regexp.MustCompile(`§\.(.*?)§`).FindAllStringSubmatch(answer, -1) {
		found[m[1]] = true
	}
	return slices.Sorted(maps.Keys(found))
}

// Add a text to this list only if it cannot quote anything that the service, its messages or an operator have said.
var publicTexts = map[string]string{
	"/v1/status": `Advice.Code Cache.Commit Cache.Copy.Of Cache.Copy.Through Cache.InSync Cache.Name Cluster
		Comparison.Compared Comparison.Differing Comparison.Edited Comparison.Invalid Comparison.Keys Comparison.Unknown
		Instance.ID Instance.Name Instance.Role Instance.Unready.Code Instance.Version
		Master.Address Master.ID Master.Name Missing
		Peers.Address Peers.ID Peers.Name Peers.Role Peers.State Peers.URL Peers.Unready.Code Peers.Version
		Problems.Code PromotionOrder.ID PromotionOrder.Name
		Service.Addresses Service.Instance Service.State Service.Successor Service.Units Settings.Design
		Votes.Spares Votes.Voters.Name Workload.Command Workload.Declared.State Workload.State`,
	"/v1/history": `Changes.Instance DownOn ID Instance
		Terms.Address Terms.Cause Terms.ID Terms.Identity Terms.Instance Unheard`,
	"/v1/members": "Members.Address Members.Name Members.Version",
	"/readyz":     "Instance.Unready.Code",
}

func TestStrangerReadsOnlyTheListedTexts(t *testing.T) {
	s := serveTCP(t, Config{Node: markedNode{newFakeNode()}}, TCP{Token: token}, nil)

	for path, texts := range publicTexts {
		for _, header := range []string{"Accept: */*", bearer + "0"} {
			_, answer := s.do("GET", path, "", header)
			if got, want := marksIn(answer), strings.Fields(texts); !slices.Equal(got, want) {
				t.Errorf("with %q, %s shows\n%v, want\n%v", header, path, got, want)
			}
		}
	}

	for path, private := range map[string]string{
		"/v1/status":  "Problems.Text",
		"/v1/history": "Terms.Left.Messages",
		"/readyz":     "Instance.Unready.Text",
	} {
		if _, answer := s.do("GET", path, "", bearer); !slices.Contains(marksIn(answer), private) {
			t.Errorf("with the token, %s lacks %s: %s", path, private, answer)
		}
	}
}

func TestAnotherUserOfTheSocketIsAStranger(t *testing.T) {
	for _, isOwner := range []bool{true, false} {
		path, _ := serve(t, markedNode{newFakeNode()}, func(s *Server) {
			s.everybody = true
			s.allowed = func(int) bool { return isOwner }
		})

		s, err := adminclient.New(path).Status(t.Context())
		if err != nil || s.Redacted == isOwner {
			t.Errorf("as the owner %v: redacted = %v, error = %v", isOwner, s.Redacted, err)
		}
	}
}

func TestPublicStatusKeepsTheCodesAndTheProgramsName(t *testing.T) {
	s := publicStatus(admin.Status{
		Instance: admin.Instance{
			Barred:  "/srv is full",
			Unready: admin.ListOf([]admin.Finding{{Code: "disk", Text: "/srv is full"}}),
		},
		Workload: &admin.Workload{Command: []string{"/opt/bin/shop", "--password=hunter2"}},
		Problems: []admin.Finding{{Code: admin.ProblemInFlight, Text: "o-17 is stuck"}},
		Alarms:   []string{"o-17 is stuck"},
	})

	got := slices.Concat([]string{s.Instance.Barred}, s.Workload.Command, s.Alarms)
	if want := []string{"disk", "shop", admin.ProblemInFlight}; !slices.Equal(got, want) {
		t.Errorf("barred, command and alarms = %q, want %q", got, want)
	}
}
