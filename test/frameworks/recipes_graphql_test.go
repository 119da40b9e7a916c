package frameworks

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"

	gqlgen "github.com/99designs/gqlgen/graphql"
	"github.com/99designs/gqlgen/graphql/handler"
	"github.com/99designs/gqlgen/graphql/handler/extension"
	"github.com/99designs/gqlgen/graphql/handler/transport"
	"github.com/graph-gophers/graphql-go"
	"github.com/graph-gophers/graphql-go/relay"
	"github.com/vektah/gqlparser/v2"
	"github.com/vektah/gqlparser/v2/ast"

	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

var graphQLOptions = httphook.Options{Failed: graphQLFailed, Fingerprint: graphQLFingerprint}

// graphQLFailed reports whether a response has an error that a retry could fix. A declined card does not count.
func graphQLFailed(_ http.Header, body []byte) bool {
	var response struct {
		Errors []struct{ Extensions map[string]any }
	}
	if json.Unmarshal(body, &response) != nil {
		return true
	}

	for _, e := range response.Errors {
		if e.Extensions["code"] != "DECLINED" {
			return true
		}
	}
	return false
}

// graphQLFingerprint covers the query's hash, the operation and the variables.
func graphQLFingerprint(r *http.Request) string {
	var request struct {
		Query, OperationName string
		Variables            map[string]any
		Extensions           struct{ PersistedQuery struct{ SHA256Hash string } }
	}
	body, _ := io.ReadAll(r.Body) // The middleware has read it into memory.
	err := decodeJSON(body, &request)

	hash := request.Extensions.PersistedQuery.SHA256Hash
	if request.Query != "" {
		hash = fmt.Sprintf("%x", sha256.Sum256([]byte(request.Query)))
	}
	if err == nil && hash != "" {
		body, _ = json.Marshal([]any{hash, request.OperationName, request.Variables}) // It sorts maps.
	}
	return r.URL.RequestURI() + "\n" + string(body)
}

const shopSchema = `type Query { ping: Boolean! } type Mutation { order(item: String!): Boolean }`

// shopResolver implements shopSchema for graph-gophers.
type shopResolver struct{ office *backOffice }

func (shopResolver) Ping() bool { return true }

func (s shopResolver) Order(ctx context.Context, args struct{ Item string }) (*bool, error) {
	err := s.office.fulfil(ctx, args.Item)
	if errors.Is(err, errDeclined) {
		return nil, declinedError{err}
	}
	return new(true), err
}

// declinedError has the code DECLINED, which graphQLFailed treats as a final answer.
type declinedError struct{ error }

func (declinedError) Extensions() map[string]any { return map[string]any{"code": "DECLINED"} }

func gophersShop(t *testing.T, office *backOffice) http.Handler {
	schema := graphql.MustParseSchema(shopSchema, &shopResolver{office})
	return protect(t, graphQLOptions, &relay.Handler{Schema: schema})
}

func TestGraphQLGoesOnAfterAFailureBetweenEffects(t *testing.T) {
	const query = `"query":"mutation($item: String!) { order(item: $item) }"`
	office := &backOffice{failsOnce: []string{"look up kettle"}}
	shop := gophersShop(t, office)

	wantAnswer(t, shop, `{`+query+`,"variables":{"item":"kettle","n":9007199254740993}}`, http.StatusOK, "is down")
	others := []string{`{"item":"cup","n":9007199254740993}`, `{"item":"kettle","n":9007199254740992}`}
	for _, variables := range others {
		wantAnswer(t, shop, `{`+query+`,"variables":`+variables+`}`, http.StatusUnprocessableEntity, "different")
	}
	for range 2 {
		wantAnswer(t, shop, `{"variables":{"n":9007199254740993,"item":"kettle"},`+query+`}`, http.StatusOK, "true")
	}
	office.want(t, 2, "charge kettle", "ship kettle")
}

func TestGraphQLGoesOnAfterTheFirstOfTwoMutationsHasFailed(t *testing.T) {
	const request = `{"query":"mutation { a: order(item: \"kettle\") b: order(item: \"cup\") }"}`
	office := &backOffice{failsOnce: []string{"ship kettle"}}
	shop := gophersShop(t, office)

	wantAnswer(t, shop, request, http.StatusOK, "is down")
	wantAnswer(t, shop, request, http.StatusOK, `{"a":true,"b":true}`)
	office.want(t, 4, "charge kettle", "charge cup", "ship cup", "ship kettle")
}

func TestGraphQLStoresAFinalErrorButNoInvalidQuery(t *testing.T) {
	office := new(backOffice)
	shop := gophersShop(t, office)

	wantAnswer(t, shop, `{"query":"mutation { buy }"}`, http.StatusOK, "Cannot query field")
	for range 2 {
		wantAnswer(t, shop, `{"query":"mutation { order(item: \"piano\") }"}`, http.StatusOK, "DECLINED")
	}
	office.want(t, 1)
}

// gqlgenShop returns gqlgen's server, with a resolver in place of generated code.
func gqlgenShop(t *testing.T, office *backOffice, queries gqlgen.Cache[string]) http.Handler {
	schema := gqlparser.MustLoadSchema(&ast.Source{Input: shopSchema})
	server := handler.New(&gqlgen.ExecutableSchemaMock{
		SchemaFunc: func() *ast.Schema { return schema },
		ExecFunc: func(ctx context.Context) gqlgen.ResponseHandler {
			if err := office.fulfil(ctx, "kettle"); err != nil {
				return gqlgen.OneShot(gqlgen.ErrorResponse(ctx, "%v", err))
			}
			return gqlgen.OneShot(&gqlgen.Response{Data: []byte(`{"order":true}`)})
		},
	})

	server.AddTransport(transport.POST{})
	server.Use(extension.AutomaticPersistedQuery{Cache: queries})
	return protect(t, graphQLOptions, server)
}

func TestPersistedQueryIsTheSameRequestWithAndWithoutItsText(t *testing.T) {
	const query = `mutation { order(item: "kettle") }`
	hash := fmt.Sprintf(`"extensions":{"persistedQuery":{"version":1,"sha256Hash":"%x"}}`, sha256.Sum256([]byte(query)))
	onlyHash := "{" + hash + "}"
	withText := fmt.Sprintf(`{"query":%q,%s}`, query, hash)

	office := &backOffice{failsOnce: []string{"ship kettle"}}
	queries := gqlgen.MapCache[string]{}
	shop := gqlgenShop(t, office, queries)
	wantAnswer(t, shop, onlyHash, http.StatusOK, "PersistedQueryNotFound")
	wantAnswer(t, shop, withText, http.StatusOK, "is down")

	// The server forgets the query, as it does in a takeover.
	clear(queries)
	wantAnswer(t, shop, onlyHash, http.StatusOK, "PersistedQueryNotFound")
	wantAnswer(t, shop, withText, http.StatusOK, `"order":true`)
	wantAnswer(t, shop, onlyHash, http.StatusOK, `"order":true`)
	office.want(t, 2, "charge kettle", "ship kettle")
}
