// These tests need a master, whose socket is in INTERLOK_HA_SOCKET. The Go package test/languages starts one.
import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { request } from "node:http";
import { test } from "node:test";
import { setImmediate as yieldToIO, setTimeout as sleep } from "node:timers/promises";
import { runInNewContext } from "node:vm";
import { deliver, isPermanent, type Message, permanent } from "../src/index.ts";
import { contentOf } from "../src/values.ts";

const workflow = "tests";

function fail(text: string): never {
  throw new Error(text);
}

/** Returns a check for assert.rejects. */
function failure(kind: "permanent" | "ordinary", text: RegExp): (error: Error) => true {
  return (error) => {
    assert.match(error.message, text);
    assert.equal(isPermanent(error) ? "permanent" : "ordinary", kind);
    return true;
  };
}

/** Calls the instance's API as an operator does, and returns the body of the response. */
async function operate(method: string, path: string, body?: object): Promise<string> {
  const sent = request({ socketPath: process.env.INTERLOK_HA_SOCKET, method, path }).end(body && JSON.stringify(body));
  const [response] = await once(sent, "response");
  const text = Buffer.concat(await response.toArray()).toString();
  assert.equal(response.statusCode, 200, text);
  return text;
}

test("an id with other content is refused, and its first message can still finish", async () => {
  const id = randomUUID();
  const shipped: unknown[] = [];
  const place = (order: unknown, isCarrierUp = true): Promise<unknown> => {
    const handler = async ({ effect }: Message): Promise<unknown> => {
      const receipt = await effect("charge", () => order);
      await effect("ship", () => (isCarrierUp ? shipped.push(order) : fail("the carrier is down")));
      return receipt;
    };
    return deliver(workflow, id, handler, order);
  };

  const kettle = { item: "kettle", count: 1 };
  await assert.rejects(place(kettle, false), failure("ordinary", /^the carrier is down$/));
  await assert.rejects(place({ item: "laptop", count: 1 }), failure("permanent", /other content/));
  await assert.rejects(place(undefined), failure("permanent", /other content/));
  await assert.rejects(place(new Map()), failure("ordinary", /JSON would change/));

  assert.deepEqual(await place({ count: 1, item: "kettle" }), kettle);
  assert.deepEqual(await place(kettle), kettle);
  assert.deepEqual(shipped, [kettle]);
});

test("a later attempt skips what is done, repeats the rest with its key, and a repetition gets the value", async () => {
  const id = randomUUID();
  const calls: string[] = [];
  const keys: string[] = [];
  const handler = async ({ effect }: Message): Promise<object> => {
    const receipt = await effect("charge", () => ({ number: calls.push("charge") }));
    const nothing = await effect("ship", ({ key }) => {
      calls.push("ship");
      if (keys.push(key) === 1) {
        fail("the carrier is down");
      }
    });
    return { receipt, nothing };
  };

  await assert.rejects(deliver(workflow, id, handler), failure("ordinary", /^the carrier is down$/));
  const want = { receipt: { number: 1 }, nothing: null };
  assert.deepEqual(await deliver(workflow, id, handler), want);
  assert.deepEqual(await deliver(workflow, id, handler), want);
  assert.deepEqual(calls, ["charge", "ship", "ship"]);
  assert.equal(keys[0], keys[1]);
});

test("a permanent error is stored as its text", async () => {
  const id = randomUUID();
  let calls = 0;
  const handler = ({ effect }: Message): Promise<never> =>
    effect("charge", () => Promise.reject(permanent(`declined ${++calls}`)));
  await assert.rejects(deliver(workflow, id, handler), failure("permanent", /^declined 1$/));
  await assert.rejects(deliver(workflow, id, handler), failure("permanent", /declined 1/));
  assert.equal(calls, 1);
  assert.ok(isPermanent(new Error("wrapped", { cause: permanent("declined") })));
});

test("a message in progress does not begin again", async () => {
  const id = randomUUID();
  const [began, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()];
  const first = deliver(workflow, id, () => (began.resolve(), gate.promise));
  await began.promise;
  await assert.rejects(deliver(workflow, id, () => fail("ran twice")), failure("ordinary", /in progress/));
  gate.resolve("first");
  assert.equal(await first, "first");
});

test("parallel effects get a key for each id, and fail without ids", async () => {
  const ship = ({ effect }: Message, id?: number): Promise<string> => effect("ship", ({ key }) => key, { id });
  const keys = await deliver(workflow, randomUUID(), (m) => Promise.all([1, 2, 3].map((id) => ship(m, id))));
  assert.equal(new Set(keys).size, 3);

  const careless = deliver(workflow, randomUUID(), async (m) => void (await Promise.allSettled([ship(m), ship(m)])));
  await assert.rejects(careless, failure("ordinary", /an id of its own/));
});

test("an effect that Promise.all leaves behind is recorded", async () => {
  const id = randomUUID();
  const [began, rejected] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let calls = 0;
  const slow = async (): Promise<number> => {
    began.resolve();
    await rejected.promise;
    await yieldToIO();
    return ++calls;
  };

  const first = deliver(workflow, id, ({ effect }) => {
    const both = [effect("slow", slow), effect("fast", () => began.promise.then(() => fail("down")))];
    return Promise.all(both).finally(rejected.resolve);
  });
  await assert.rejects(first, failure("ordinary", /^down$/));
  assert.equal(await deliver(workflow, id, ({ effect }) => effect("slow", slow)), 1);
});

test("a forgotten await fails the attempt, and a late effect is refused", async () => {
  const forgetful = deliver(workflow, randomUUID(), ({ effect }) => void effect("mail", () => "sent"));
  await assert.rejects(forgetful, failure("ordinary", /"mail"; await the effect/));

  let late: Promise<void> | undefined;
  await deliver(workflow, randomUUID(), ({ effect }) => {
    const call = yieldToIO().then(() => effect("mail", () => fail("ran")));
    late = assert.rejects(call, /the handler has returned/);
  });
  await late;
});

test("a result that JSON would change gives the message up", async () => {
  const cycle: Record<string, unknown> = {};
  cycle.self = cycle;
  const cases: [unknown, RegExp][] = [
    [{ paidAt: new Date() }, /"paidAt" is an object of the class Date/],
    [new Map(), /the value is an object of the class Map/],
    [[NaN], /"0" is NaN/],
    [[undefined], /"0" is undefined/],
    [1n, /a bigint/],
    [cycle, /circular/],
    [new (class Order {})(), /the class Order/],
    [new (class Items extends Array {})(), /the class Items/],
    [Object.create({ inherited: 1 }), /JSON would change/],
    [runInNewContext("({ paidAt: new Date() })"), /"paidAt" is an object of the class Date/],
    [Buffer.from("receipt"), /the class Buffer/],
    ["x".repeat(70_000), /the limit is 65536/],
    ["x".repeat(1_100_000), /more than 1048576 bytes/],
  ];

  for (const [value, text] of cases) {
    const id = randomUUID();
    const handler = ({ effect }: Message): Promise<unknown> => effect("read", () => value).catch(() => "ignored");
    await assert.rejects(deliver(workflow, id, handler), failure("ordinary", text));
    await assert.rejects(deliver(workflow, id, () => fail("ran again")), failure("ordinary", text));
  }
});

test("whatever JSON preserves is content, a result and a value", async () => {
  const half = "thanks 😀".slice(0, 8);
  const cases: [unknown, unknown][] = [
    [Object.assign(Object.create(Object.create(null)), { shop: "north" }), { shop: "north" }], // Fastify's query
    [runInNewContext("({ items: [{ count: 1 }] })"), { items: [{ count: 1 }] }],
    [{ [half]: half }, { [half]: half }],
  ];

  for (const [value, want] of cases) {
    const id = randomUUID();
    const first = deliver(workflow, id, ({ effect }) => effect("read", () => value).then(() => fail("down")), value);
    await assert.rejects(first, failure("ordinary", /^down$/));
    assert.deepEqual(await deliver(workflow, id, ({ effect }) => effect("read", () => fail("ran again")), want), want);
    assert.deepEqual(await deliver(workflow, id, () => fail("ran again"), value), want);
  }
});

test("content with half an emoji is compared", async () => {
  const id = randomUUID();
  const half = "😀".slice(0, 1);
  await deliver(workflow, id, () => "first", `thanks ${half}`);
  assert.equal(await deliver(workflow, id, () => fail("ran again"), `thanks ${half}`), "first");

  const other = deliver(workflow, id, () => fail("ran again"), `sorry ${half}`);
  await assert.rejects(other, failure("permanent", /other content/));
});

test("bytes are content, and only the bytes count", async () => {
  const id = randomUUID();
  const bytes = new Uint8Array(2 << 20).fill(7); // No request could carry them.
  assert.equal(await deliver(workflow, id, () => "first", Buffer.from(bytes)), "first");

  const inLargerBuffer = Buffer.concat([Buffer.from("other"), bytes]).subarray(5);
  for (const same of [bytes, bytes.buffer, new DataView(bytes.buffer), inLargerBuffer]) {
    assert.equal(await deliver(workflow, id, () => fail("ran again"), same), "first");
  }
  for (const other of [bytes.with(0, 8), { file: bytes }, new Uint8Array()]) {
    await assert.rejects(deliver(workflow, id, () => fail("ran again"), other), failure("permanent", /other content/));
  }
});

test("the form of bytes in a stored fingerprint never changes", () => {
  const digest = "20cd4732ae60507a2e2e01ae3ca7a75cc3c0d5a4e98f9a69689e1f31df74493e";
  assert.deepEqual(contentOf({ file: Buffer.from("kettle") }), { file: { "interlok-ha.bytes": digest } });
});

test("dates and instances with only fields are content, and count like their JSON", async () => {
  class Line {
    item = "kettle";
  }
  class Base {
    lines = [new Line()];
  }
  class Order extends Base {
    due = new Date(0);
    note?: string;
  }

  const id = randomUUID();
  const repeat = (content: unknown): Promise<unknown> => deliver(workflow, id, () => fail("ran again"), content);
  assert.equal(await deliver(workflow, id, () => "receipt", new Order()), "receipt");
  assert.equal(await repeat(new Order()), "receipt");
  assert.equal(await repeat({ lines: [{ item: "kettle" }], due: "1970-01-01T00:00:00.000Z" }), "receipt");
  await assert.rejects(repeat(Object.assign(new Order(), { due: new Date(1) })), failure("permanent", /other content/));
});

test("content that could hide data is refused, and the status reports that", async () => {
  class Card {
    #number = "4242";
    get number(): string {
      return this.#number;
    }
  }
  class Order {
    item = "kettle";
  }

  const name = `content-${randomUUID()}`;
  for (const hiding of [
    new Card(),
    new (class Visa extends Card {})(),
    new (class Zoned extends Date {})(),
    Object.defineProperty(new Order(), "hidden", { value: 1 }),
    Object.assign(new Order(), { total: () => 1 }),
    new Error("text"),
    new Map(),
  ]) {
    await assert.rejects(deliver(name, 1, () => fail("ran"), { hiding }), failure("ordinary", /as content, pass only/));
  }

  // The instance renews its advice now and then.
  let status = "";
  while (!status.includes(name)) {
    await sleep(100);
    status = await operate("GET", "/v1/status");
  }
  assert.match(status, /cannot be compared.*hiding.*which JSON would change/);
});

test("an ordinary error is stored with its causes, and without its other fields", async () => {
  const refused = (address: string): Error => Object.assign(new Error(`connect ${address}`), { code: "ECONNREFUSED" });
  const cycle = new Error("again");
  cycle.cause = cycle;
  const cases: [unknown, string][] = [
    [new TypeError("fetch failed", { cause: refused("::1") }), "fetch failed: connect ::1 (ECONNREFUSED)"],
    [new AggregateError([new Error("first"), new Error("second")]), "AggregateError: first: second"],
    [new Error("charge: down", { cause: new Error("down") }), "charge: down"],
    [{ message: "declined", code: 402, token: "secret" }, "declined (402)"],
    [Object.assign(Object.create(null), { token: "secret" }), "an object without a message or a code"],
    [runInNewContext("new Error('outer', { cause: 'inner' })"), "outer: inner"],
    [cycle, "again"],
  ];

  for (const [thrown, want] of cases) {
    const id = randomUUID();
    const delivery = deliver(workflow, id, ({ effect }) => effect("charge", () => Promise.reject(thrown)));
    await assert.rejects(delivery, (error) => error === thrown);

    const shown = await operate("GET", `/v1/messages/show?id=${id}`);
    assert.ok(shown.includes(JSON.stringify(want)), `${shown} lacks ${want}`);
    assert.doesNotMatch(shown, /secret/);
  }
});

test("a permanent error is stored without its causes", async () => {
  const declined = permanent(new Error("declined", { cause: new Error("the address of the bank") }));
  await assert.rejects(deliver(workflow, randomUUID(), () => Promise.reject(declined)), { message: "declined" });
});

test("a handler whose value JSON would change can be mended", async () => {
  const id = randomUUID();
  await assert.rejects(deliver(workflow, id, (): unknown => new Date()), failure("ordinary", /class Date/));
  assert.deepEqual(await deliver(workflow, id, () => ({ absent: undefined, n: 2 ** 60 })), { n: 2 ** 60 });
  assert.deepEqual(await deliver(workflow, id, () => fail("ran again")), { n: 2 ** 60 });
});

test("a cancel aborts the signal, and the handler cannot go on", async () => {
  const id = randomUUID();
  const cancelled = deliver(workflow, id, async ({ effect }) => {
    const charge = effect("charge", async ({ signal }) => {
      await Promise.all([once(signal, "abort"), operate("POST", "/v1/messages/cancel", { id })]);
      throw permanent(signal.reason);
    });
    await charge.catch(() => effect("fallback", () => assert.fail("ran")).catch(() => "ignored"));
  });
  await assert.rejects(cancelled, failure("permanent", /cancelled/));
});

test("a message without an id is refused", async () => {
  await assert.rejects(deliver(workflow, undefined as never, () => fail("ran")), /the id has 0 bytes/);
});

test("a program that imports effect or label fails when it is loaded", async () => {
  const module = JSON.stringify(import.meta.resolve("../src/index.ts"));
  for (const name of ["effect", "label"]) {
    const program = `data:text/javascript,${encodeURIComponent(`import { ${name} } from ${module};`)}`;
    await assert.rejects(import(program), /does not provide an export/);
  }
});

/** Runs a function in the context of another message, as a pool or a limiter does. */
type Pool = <T>(fn: () => T) => T;

/** Calls the function while another message runs an effect, and checks that the other message is not disturbed. */
async function besideAnother(use: (pool: Pool) => Promise<void>): Promise<void> {
  const [began, gate] = [Promise.withResolvers<Pool>(), Promise.withResolvers<string>()];
  const other = deliver(workflow, randomUUID(), ({ effect }) =>
    effect("charge", () => {
      began.resolve(AsyncResource.bind((fn) => fn()));
      return gate.promise;
    }),
  );

  await use(await began.promise).finally(() => gate.resolve("the other receipt"));
  assert.equal(await other, "the other receipt");
}

test("a call in the context of another message belongs to its own message", async () => {
  await besideAnother(async (pool) => {
    const id = randomUUID();
    const first = pool(() =>
      deliver(workflow, id, async ({ effect, label }) => {
        pool(() => label("pooled", id));
        await pool(() => effect("charge", () => "its own receipt"));
        fail("the carrier is down");
      }),
    );
    await assert.rejects(first, failure("ordinary", /^the carrier is down$/));

    assert.equal(await deliver(workflow, id, ({ effect }) => effect("charge", () => "again")), "its own receipt");
    assert.match(await operate("GET", `/v1/messages?label=pooled=${id}`), new RegExp(`"id": ?"${id}"`));
  });
});

test("a refused call in the context of another message fails no effect beside it", async () => {
  await besideAnother(async (pool) => {
    const id = randomUUID();
    const first = deliver(workflow, id, ({ effect }) => {
      // The call of this charge has the same number as that of the other message.
      const [began, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()];
      const charge = effect("charge", () => (began.resolve(), gate.promise));
      const refused = began.promise.then(() => pool(() => effect("", () => fail("ran"))));
      return Promise.all([charge, refused.finally(() => gate.resolve("first"))]);
    });
    await assert.rejects(first, failure("ordinary", /has 0 bytes/));
    assert.equal(await deliver(workflow, id, ({ effect }) => effect("charge", () => "second")), "first");
  });
});

test("a deliver inside a handler is a message of its own", async () => {
  const [outer, shipped, declined] = [randomUUID(), randomUUID(), randomUUID()];
  const charge = (id: string): Promise<unknown> => deliver(workflow, id, ({ effect }) => effect("charge", () => id));

  const receipts = await deliver(workflow, outer, async ({ effect }) => {
    await assert.rejects(deliver(workflow, declined, () => fail("down")), failure("ordinary", /^down$/));
    await assert.rejects(deliver(workflow, outer, () => fail("ran twice")), failure("ordinary", /in progress/));
    return [await effect("charge", () => outer), await charge(shipped)];
  });

  assert.deepEqual(receipts, [outer, shipped]);
  assert.equal(await deliver(workflow, shipped, () => fail("ran again")), shipped);
  assert.equal(await charge(declined), declined);
});

test("after a call that the instance never gets, no effect begins, and none around it completes", async () => {
  const id = randomUUID();
  const calls: string[] = [];
  const careless = deliver(workflow, id, async ({ effect }) => {
    const lostCall = (): Promise<unknown> => effect("mail", () => fail("ran"), { id: "x".repeat(1_100_000) });
    await effect("ship", () => effect("pack", () => lostCall().catch(() => "skipped"))).catch(() => {});
    await effect("fallback", () => calls.push("fallback")).catch(() => {});
  });
  await assert.rejects(careless, failure("ordinary", /more than 1048576 bytes/));

  await deliver(workflow, id, ({ effect }) => effect("ship", () => effect("pack", () => calls.push("pack"))));
  assert.deepEqual(calls, ["pack"]);
});

test("an operator finds a message by its labels", async () => {
  const id = randomUUID();
  await deliver(workflow, id, async ({ effect, label }) => {
    label("order", 42);
    label("in=valid", "is left out");
    await effect("charge", () => label("bank", "first"));
  });

  for (const selector of ["order=42", "bank=first"]) {
    assert.match(await operate("GET", `/v1/messages?label=${selector}`), new RegExp(id));
  }
});
