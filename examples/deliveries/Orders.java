// This service charges and ships orders through the routes under /v1/deliveries. After a takeover, the next master
// skips what is done. It needs Java 25, and no library:
//
//   PARTNER=http://127.0.0.1:9000 interlok-ha dev -- java Orders.java
//   curl -H 'Account: ann' -H 'Idempotency-Key: o-17' -d kettle http://127.0.0.1:8080/orders
//
// PARTNER is the URL of the bank and the carrier, which get a POST to /charge and /ship, and answer with text.

import module java.net.http;
import module jdk.httpserver;

final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

void main() throws IOException {
    int port = Integer.parseInt(System.getenv().getOrDefault("PORT", "8080"));
    var server = HttpServer.create(new InetSocketAddress(port), 0);
    server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
    server.createContext("/orders", this::postOrder);
    server.start();
}

void postOrder(HttpExchange exchange) throws IOException {
    // In your own service, take the account from your authentication.
    String account = exchange.getRequestHeaders().getFirst("Account");
    String key = exchange.getRequestHeaders().getFirst("Idempotency-Key");
    if (account == null || key == null || key.isEmpty()) {
        respond(exchange, 400, "send the headers Account and Idempotency-Key");
        return;
    }

    String id = URLEncoder.encode(account, StandardCharsets.UTF_8) + "/" + key;
    String order = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
    try {
        String result = new Attempt().deliver("orders", id, order, attempt -> {
            String receipt = attempt.effect("charge", k -> callPartner("charge", order, k));
            attempt.effect("ship", k -> callPartner("ship", order + " " + receipt, k));
            return receipt;
        });
        respond(exchange, 201, Objects.requireNonNullElse(result, "done"));
    } catch (Permanent e) {
        respond(exchange, 422, e.getMessage());
    } catch (Exception e) {
        respond(exchange, 503, e.toString()); // The caller has to send the order again.
    }
}

void respond(HttpExchange exchange, int status, String text) throws IOException {
    try (exchange) {
        exchange.sendResponseHeaders(status, 0);
        exchange.getResponseBody().write(text.getBytes(StandardCharsets.UTF_8));
    }
}

String callPartner(String action, String request, String key) throws Exception {
    var response = send(System.getenv("PARTNER") + "/" + action, request, "Idempotency-Key", key);
    return switch (response.statusCode()) {
        case 200, 201 -> response.body();
        case 402 -> throw new Permanent("the partner declines the order");
        default -> throw new IOException("the partner answers " + response.statusCode());
    };
}

HttpResponse<String> send(String url, String body, String header, String value) throws Exception {
    var request = HttpRequest.newBuilder(URI.create(url)).header(header, value);
    request.POST(HttpRequest.BodyPublishers.ofString(body));
    return http.send(request.build(), HttpResponse.BodyHandlers.ofString());
}

// The rest of this file is the client, which you can copy into your own service. Its values are strings.

/** An error that a retry would not fix. */
static class Permanent extends Exception {
    Permanent(String text) {
        super(text);
    }
}

interface Work<T> {
    String apply(T input) throws Exception;
}

/** One run of a handler, whose effects run one after the other. */
class Attempt {
    private static final int MAX_TEXT = 64 << 10;

    private final String name = UUID.randomUUID().toString();
    private int lastCall;

    /** Why a request has failed. The instance may not know of it, so nothing may begin or complete afterwards. */
    private volatile Exception failure;

    /**
     * Calls the handler unless the message has ended, and returns its value. That is null if none is stored. It throws
     * Permanent if the id was used with other content.
     */
    String deliver(String workflow, String id, String content, Work<Attempt> handler) throws Exception {
        String message = "\"workflow\":" + quote(workflow) + ",\"id\":" + quote(id);
        String begun = post("begin", message + ",\"awaitSignal\":true,\"content\":" + quote(content));
        if (!field(begun, "state").equals("run")) {
            return resultOf(begun, field(begun, "value"));
        }

        // Without these renewals, the attempt would expire while the handler is slow between two effects.
        var renewals = Executors.newSingleThreadScheduledExecutor(Thread.ofVirtual().factory());
        renewals.scheduleWithFixedDelay(this::renew, 100, 100, TimeUnit.MILLISECONDS);
        try {
            return report("end", "", () -> handler.apply(this));
        } finally {
            renewals.shutdown();
        }
    }

    /** Calls the work with its idempotency key, unless it has completed for this message, and returns its result. */
    String effect(String effect, Work<String> work) throws Exception {
        if (failure != null) {
            throw failure;
        }

        String call = "\"call\":" + ++lastCall + ",";
        long sent = System.nanoTime();
        String begun = post("effect", call + "\"name\":" + quote(effect));
        if (!field(begun, "state").equals("run")) {
            return resultOf(begun, field(begun, "value"));
        }

        extend(sent, begun);
        return report("effect-end", call, () -> whilePermitted(() -> work.apply(field(begun, "key"))));
    }

    /** Runs a handler or an effect, and reports how it has ended. */
    private String report(String route, String fields, Callable<String> work) throws Exception {
        String value;
        try {
            value = work.call();
            if (failure != null) {
                throw failure;
            }
        } catch (Exception e) {
            String outcome = switch (e) {
                case Permanent _ when failure == null -> "permanent";
                case InterruptedException _ when route.equals("effect-end") -> "interrupted";
                default -> "failed";
            };
            return reportError(route, fields, outcome, Objects.requireNonNullElse(e.getMessage(), e.toString()));
        }

        // The instance would not store this value, and might not even read the request.
        if (value != null && value.length() > MAX_TEXT) {
            String outcome = route.equals("effect-end") ? "unstored" : "failed";
            return reportError(route, fields, outcome, "the value has more than " + MAX_TEXT + " characters");
        }
        return resultOf(post(route, fields + "\"outcome\":\"completed\",\"value\":" + quote(value)), value);
    }

    private String reportError(String route, String fields, String outcome, String text) throws Exception {
        String error = text.substring(0, Math.min(text.length(), MAX_TEXT));
        return resultOf(post(route, fields + "\"outcome\":" + quote(outcome) + ",\"error\":" + quote(error)), null);
    }

    private String resultOf(String answer, String value) throws Exception {
        return switch (field(answer, "state")) {
            case "completed" -> value;
            case "permanent" -> throw new Permanent(field(answer, "error"));
            case "busy" -> throw new IOException("the message is in progress");
            default -> throw new IOException(field(answer, "error"));
        };
    }

    /** The end of the permission to run effects, on the clock of System.nanoTime. */
    private volatile long until = System.nanoTime();

    private synchronized void extend(long sent, String answer) {
        until = Math.max(until, sent + TimeUnit.MILLISECONDS.toNanos(Long.parseLong(field(answer, "forMs"))));
    }

    private void renew() {
        try {
            long sent = System.nanoTime();
            extend(sent, exchange("renew", "{\"attempts\":[" + quote(name) + "]}")); // A refused attempt gets 0 ms.
        } catch (Exception e) {
            System.err.println("renew the permission: " + e); // The permission expires unless a later renewal works.
        }
    }

    /** Runs the work, and interrupts it when the permission ends. */
    private String whilePermitted(Callable<String> work) throws Exception {
        try (var thread = Executors.newVirtualThreadPerTaskExecutor()) {
            Future<String> result = thread.submit(work);
            for (long left; (left = until - System.nanoTime()) > 0; ) {
                try {
                    return result.get(left, TimeUnit.NANOSECONDS);
                } catch (TimeoutException _) {
                    // A renewal may have extended the permission.
                } catch (ExecutionException e) {
                    throw e.getCause() instanceof Exception cause ? cause : e;
                }
            }

            result.cancel(true);
            throw new InterruptedException("the permission to work has expired");
        }
    }

    private String post(String route, String fields) throws Exception {
        try {
            return exchange(route, "{\"attempt\":" + quote(name) + "," + fields + "}");
        } catch (Exception e) {
            failure = e;
            throw e;
        }
    }

    private String exchange(String route, String body) throws Exception {
        String url = System.getenv("INTERLOK_HA_URL") + "/v1/deliveries/" + route;
        var response = send(url, body, "Authorization", "Bearer " + System.getenv("INTERLOK_HA_API_TOKEN"));
        if (response.statusCode() != 200) {
            throw new IOException(field(response.body(), "detail"));
        }
        return response.body();
    }
}

// Java has no parser for JSON. These two methods are enough for flat objects, so use your own library instead.

static String quote(String text) {
    if (text == null) {
        return "null";
    }

    var json = new StringBuilder("\"");
    for (char c : text.toCharArray()) {
        json.append(c < ' ' || c == '"' || c == '\\' ? "\\u%04x".formatted((int) c) : c);
    }
    return json.append('"').toString();
}

/** Returns a string or a number of a flat object, or null. */
static String field(String json, String name) {
    var found = Pattern.compile("[{,]\"" + name + "\":(?:(\\d+)|\"((?:[^\"\\\\]++|\\\\.)*+)\")").matcher(json);
    if (!found.find()) {
        return null;
    }
    if (found.group(1) != null) {
        return found.group(1);
    }

    return Pattern.compile("\\\\(?:u(....)|(.))").matcher(found.group(2)).replaceAll(escape -> {
        String text = escape.group(1) != null
            ? Character.toString(Integer.parseInt(escape.group(1), 16))
            : escape.group(2).equals("/") ? "/" : escape.group().translateEscapes();
        return Matcher.quoteReplacement(text);
    });
}
