// This carries out the scripts of outcomes_linux_test.go, as serveScripts does in Go. The type step describes them.
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { deliver, isPermanent, permanent } from "interlok-ha";

let isSignalled = false;

/** Runs the steps in order, and returns the value of the last one. */
async function runAll(steps, scope) {
  let value;
  for (const step of steps ?? []) {
    value = await actions[step.action](step, scope);
  }
  return value;
}

const actions = {
  async effect({ name, id, inside }, scope) {
    const result = await scope.effect(name, async ({ key, signal }) => {
      scope.report.ran.push({ name, id, key });
      scope.onBegin?.();
      return (await runAll(inside, { ...scope, signal })) ?? `${name}@${scope.script.number}`;
    }, { id });
    scope.report.got.push(result);
  },
  async deliver({ id, inside }, scope) {
    await deliver(scope.script.workflow, id, ({ effect }) => runAll(inside, { ...scope, effect }));
  },
  fail: ({ name }) => Promise.reject(new Error(name)),
  reject: ({ name }) => Promise.reject(permanent(name)),
  ignore: ({ inside }, scope) => runAll(inside, scope).catch(() => {}),
  async join({ inside }, scope) {
    const errors = [];
    for (const step of inside) {
      await runAll([step], scope).catch((error) => errors.push(error));
    }
    throw new AggregateError(errors);
  },
  async detach({ inside }, scope) {
    const begun = Promise.withResolvers();
    runAll(inside, { ...scope, onBegin: begun.resolve }).catch(() => {});
    await begun.promise;
  },
  outlast: (_, scope) => scope.returned.then(() => sleep(200)),
  later({ inside }, scope) {
    scope.later.push(...inside);
  },
  text: ({ size }) => "x".repeat(size),
  unstorable: () => new Map(),
  async awaitAbort(_, { signal }) {
    if (!signal.aborted) {
      await once(signal, "abort");
    }
    throw signal.reason;
  },
  async call({ name }) {
    await fetch(name);
  },
};

async function play(script) {
  const report = { ran: [], got: [], result: "done" };
  const returned = Promise.withResolvers();
  const scope = { script, report, returned: returned.promise, later: [] };

  try {
    await deliver(script.workflow, script.id, async ({ effect }) => {
      report.handled = true;
      scope.effect = effect;
      await runAll(script.steps, scope).finally(returned.resolve);
    });
  } catch (error) {
    report.result = isPermanent(error) ? "permanent" : "ordinary";
    report.error = error.message;
  }

  report.isSignalled = isSignalled;
  await runAll(scope.later, scope).catch(() => {});
  return report;
}

const server = createServer(async (request, response) => {
  response.setHeader("Connection", "close").end(JSON.stringify(await play(await json(request))));
}).listen(process.env.PORT, "127.0.0.1");

process.on("SIGTERM", () => {
  isSignalled = true;
  server.close(() => process.exit());
});
