package demo

import (
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// Tokens as an instance makes them: 20 digits of the epoch, then the instance.
const (
	token1  = "00000000000000000001-ff000000000000000000000000000000"
	token9  = "00000000000000000009-10000000000000000000000000000000"
	token10 = "00000000000000000010-00000000000000000000000000000000"
)

// left is a play in which a was killed and b took over; orders 1 to 7 were with
// a when it died.
func left(t *testing.T, out *strings.Builder) (p *play, b *instance, done func()) {
	t.Helper()
	tell := newTeller(out, false, func(err error) { t.Error(err) })
	world := &world{source: shop.NewSource(), sink: shop.NewSink(boottime.Now)}
	p = &play{board: newBoard(), tell: tell, world: world, scenes: []*scene{{}}, start: boottime.Now()}
	a, b := &instance{name: "a"}, &instance{name: "b"}
	world.works = append(world.works, &work{Attachment: shop.Attachment{Instance: "a", Token: token1}})
	p.found(a, nil)
	open := []int{1, 2, 3, 4, 5, 6, 7}
	world.works = append(world.works, &work{Attachment: shop.Attachment{Instance: "b", Token: token9}, open: open})
	return p, b, tell.close
}

func TestHandOver(t *testing.T) {
	var out strings.Builder
	p, b, done := left(t, &out)
	p.found(b, findings{"1": nil, "2": {shop.Charge}, "3": nil, "4": {shop.Ship}, "5": nil})
	h := p.handOvers[1]
	p.finished(&instance{name: "a"}, shop.Outcome{ID: "5"}) // a is deposed, so this does not count
	for _, o := range []shop.Outcome{
		{ID: "7"}, // only its acknowledgement was missing
		{ID: "6", Charge: shop.Taken, Shipment: shop.Taken},
		{ID: "1", Charge: shop.Taken, Shipment: shop.Taken},
		{ID: "2", Charge: shop.Taken, Shipment: shop.Taken},
		{ID: "3", Shipment: shop.Taken},
		{ID: "4", Shipment: shop.Repeat},
		{ID: "5"},
	} {
		if h.complete() {
			t.Errorf("the hand-over is complete before order %s", o.ID)
		}
		p.finished(b, o)
	}
	p.finished(b, shop.Outcome{ID: "8", Charge: shop.Taken, Shipment: shop.Taken})
	counts := HandOver{InFlight: 5, Anew: 2, Again: 2, SinkHad: 1, Closed: 1, Untold: 1}
	if got := h.count(); got != counts {
		t.Errorf("got %+v, want %+v", got, counts)
	}
	done()
	const want = `finishes 5 orders that it has found in flight:
            1 × the charge is skipped, and the shipment is repeated with its key
            1 × the charge is skipped, and the shipment begins
            1 × the charge is repeated with its key, and the shipment follows
            1 × the charge and the shipment are both skipped
            1 × nothing had begun, so the order is charged and shipped
`
	if _, got, _ := strings.Cut(out.String(), "s  b  "); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestHandOverFaults(t *testing.T) {
	var out strings.Builder
	p, b, done := left(t, &out)
	defer done()
	for _, token := range []string{token1, token9} {
		p.world.sink.Write(shop.Write{ID: "4", Effect: shop.Charge, Key: "c4", Token: token})
		p.world.sink.Write(shop.Write{ID: "4", Effect: shop.Ship, Key: "s4", Token: token})
		p.world.sink.Write(shop.Write{ID: "5", Effect: shop.Charge, Key: "c5", Token: token})
	}
	p.found(b, findings{"4": {shop.Ship}})
	want := []string{
		"the effect charge of order 4 was repeated without need",
		"the effect charge of order 5 was repeated without need",
	}
	if got := p.handOverFaults(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
