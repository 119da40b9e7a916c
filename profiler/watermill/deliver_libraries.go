package watermill

import (
	"context"
	"reflect"
	"strings"

	"github.com/ThreeDotsLabs/watermill/message"
)

// This file detects two uses of Watermill's libraries that lose work. It uses reflection, so that programs need not
// depend on those libraries. The tests in test/adapters run it against the real ones.

// withoutTransaction is a context that refuses to reveal the transaction of watermill-sql's subscriber.
type withoutTransaction struct{ context.Context }

// Value panics for the key of that transaction. If it returned nil, the handler might skip its writes and succeed.
func (c withoutTransaction) Value(key any) any {
	value := c.Context.Value(key)
	if k := reflect.ValueOf(key); value != nil && k.Kind() == reflect.String {
		if k.String() == "tx" && isFrom(k, "watermill-sql") {
			panic("watermill: the transaction of TxFromContext is committed after the message is done, so a crash " +
				"would lose its writes; commit a transaction of your own inside profiler.Effect")
		}
	}
	return value
}

// skipsConfirmations reports whether p is a publisher of watermill-amqp that does not wait for the broker.
func skipsConfirmations(p message.Publisher) bool {
	v := reflect.Indirect(reflect.ValueOf(p))
	isOff := func(option string) bool {
		flag := fieldAt(v, "config", "Publish", option)
		return flag.Kind() == reflect.Bool && !flag.Bool()
	}
	return isFrom(v, "watermill-amqp") && isOff("ConfirmDelivery") && isOff("Transactional")
}

// isFrom reports whether the type of v belongs to one of Watermill's libraries, in any version.
func isFrom(v reflect.Value, library string) bool {
	return v.IsValid() && strings.HasPrefix(v.Type().PkgPath(), "github.com/ThreeDotsLabs/"+library+"/")
}

// fieldAt returns a field of nested structs, or the zero Value if there is none.
func fieldAt(v reflect.Value, path ...string) reflect.Value {
	for _, name := range path {
		if v.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		v = v.FieldByName(name)
	}
	return v
}
