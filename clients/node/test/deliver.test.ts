// These tests need a master, whose socket is in INTERLOK_HA_SOCKET. The Go package test/languages starts one.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { request } from "node:http";
import { test } from "node:test";
import { setImmediate as yieldToIO } from "node:timers/promises";
import { deliver, effect, isPermanent, label, permanent } from "../src/index.ts";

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
    const handler = async (): Promise<unknown> => {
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
  const handler = async (): Promise<object> => {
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
  const handler = (): Promise<never> => effect("charge", () => Promise.reject(permanent(`declined ${++calls}`)));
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
  const ship = (id?: number): Promise<string> => effect("ship", ({ key }) => key, { id });
  const keys = await deliver(workflow, randomUUID(), () => Promise.all([1, 2, 3].map(ship)));
  assert.equal(new Set(keys).size, 3);

  const careless = deliver(workflow, randomUUID(), async () => void (await Promise.allSettled([ship(), ship()])));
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

  const first = deliver(workflow, id, () => {
    const both = [effect("slow", slow), effect("fast", () => began.promise.then(() => fail("down")))];
    return Promise.all(both).finally(rejected.resolve);
  });
  await assert.rejects(first, failure("ordinary", /^down$/));
  assert.equal(await deliver(workflow, id, () => effect("slow", slow)), 1);
});

test("a forgotten await fails the attempt, and a late effect is refused", async () => {
  const forgetful = deliver(workflow, randomUUID(), () => void effect("mail", () => "sent"));
  await assert.rejects(forgetful, failure("ordinary", /"mail"; await the effect/));

  let late: Promise<void> | undefined;
  await deliver(workflow, randomUUID(), () => {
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
    ["\ud800", /surrogate/],
    ["x".repeat(70_000), /the limit is 65536/],
    ["x".repeat(1_100_000), /more than 1048576 bytes/],
  ];

  for (const [value, text] of cases) {
    const id = randomUUID();
    const handler = (): Promise<unknown> => effect("read", () => value).catch(() => "ignored");
    await assert.rejects(deliver(workflow, id, handler), failure("ordinary", text));
    await assert.rejects(deliver(workflow, id, () => fail("ran again")), failure("ordinary", text));
  }
});

test("a handler whose value JSON would change can be mended", async () => {
  const id = randomUUID();
  await assert.rejects(deliver(workflow, id, () => new Date()), failure("ordinary", /class Date/));
  assert.deepEqual(await deliver(workflow, id, () => ({ absent: undefined, n: 2 ** 60 })), { n: 2 ** 60 });
  assert.deepEqual(await deliver(workflow, id, () => fail("ran again")), { n: 2 ** 60 });
});

test("a cancel aborts the signal, and the handler cannot go on", async () => {
  const id = randomUUID();
  const cancelled = deliver(workflow, id, async () => {
    const charge = effect("charge", async ({ signal }) => {
      await Promise.all([once(signal, "abort"), operate("POST", "/v1/messages/cancel", { id })]);
      throw permanent(signal.reason);
    });
    await charge.catch(() => effect("fallback", () => assert.fail("ran")).catch(() => "ignored"));
  });
  await assert.rejects(cancelled, failure("permanent", /cancelled/));
});

test("calls in the wrong place fail", async () => {
  await assert.rejects(effect("charge", () => fail("ran")), /belongs to no message/);
  assert.throws(() => label("order", 42), /belongs to no message/);
  await assert.rejects(deliver(workflow, undefined as never, () => fail("ran")), /the id has 0 bytes/);

  const outer = deliver(workflow, randomUUID(), () => deliver(workflow, "inner", () => fail("ran")).catch(() => {}));
  await assert.rejects(outer, failure("ordinary", /cannot call deliver/));
});

test("after a call that the instance never gets, no effect begins, and none around it completes", async () => {
  const lostCalls = [
    (): Promise<unknown> => effect("mail", () => fail("ran"), { id: "x".repeat(1_100_000) }),
    (): Promise<unknown> => deliver(workflow, "inner", () => fail("ran")),
  ];

  for (const lostCall of lostCalls) {
    const id = randomUUID();
    const calls: string[] = [];
    const careless = deliver(workflow, id, async () => {
      await effect("ship", () => effect("pack", () => lostCall().catch(() => "skipped"))).catch(() => {});
      await effect("fallback", () => calls.push("fallback")).catch(() => {});
    });
    await assert.rejects(careless, failure("ordinary", /more than 1048576 bytes|cannot call deliver/));

    await deliver(workflow, id, () => effect("ship", () => effect("pack", () => calls.push("pack"))));
    assert.deepEqual(calls, ["pack"]);
  }
});

test("an operator finds a message by its labels", async () => {
  const id = randomUUID();
  await deliver(workflow, id, async () => {
    label("order", 42);
    label("in=valid", "is left out");
    await effect("charge", () => label("bank", "first"));
  });

  for (const selector of ["order=42", "bank=first"]) {
    assert.match(await operate("GET", `/v1/messages?label=${selector}`), new RegExp(id));
  }
});
