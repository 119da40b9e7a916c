package watermill

import (
	"log"
	"strings"
	"testing"

	"github.com/ThreeDotsLabs/watermill/message"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestLogSaysOnceThatWatermillIsNotRehearsed(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	s := &shop{counts: map[string]int{}}
	orders := profilertest.Rehearse(t).Workflow("orders")
	handle := Deliver(orders, Options{Publisher: s, PoisonTopic: "poison"})(s.handle)
	for _, uuid := range []string{"o-1", "o-2"} {
		if _, err := handle(message.NewMessage(uuid, []byte("kettle"))); err != nil {
			t.Fatal(err)
		}
	}

	text := logged.String()
	if strings.Count(text, "not rehearsed: Watermill") != 1 || strings.Contains(text, "again") {
		t.Errorf("the log has\n%swant one warning and no restart", text)
	}
}
