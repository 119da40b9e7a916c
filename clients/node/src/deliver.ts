import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { causesOf, describe, isPermanent, permanent, textOf } from "./errors.ts";
import { type Answer, post, Refusal } from "./instance.ts";
import { Permission } from "./permission.ts";
import type { StorableResult } from "./storable.ts";
import { contentOf, throughJSON } from "./values.ts";

/** The id of a message or an effect. A number stands for its digits. */
type Id = string | number;

/** What an effect returns for a function that returns T. JSON stores undefined as null. */
type Stored<T> = T extends void ? null : T;

/** What the function of an effect gets. */
export interface EffectContext {
  /** The idempotency key, which is the same each time that the effect runs. Pass it to the receiver. */
  key: string;
  /** Aborted when the permission to run ends, as after the loss of mastership or a cancel. */
  signal: AbortSignal;
}

/** The function of an effect. */
type EffectFunction<T> = (context: EffectContext) => T | PromiseLike<T>;

/** What a handler gets. Both functions belong to its attempt, from wherever they are called. */
export interface Message {
  /**
   * Calls a function that acts outside the program, unless it has succeeded for this message. In that case it returns
   * the stored result, also on the next master. The result has to be plain data that JSON does not change.
   *
   * The option id distinguishes effects with one name, such as one for each item of an order.
   */
  effect: <T>(name: string, fn: EffectFunction<T> & StorableResult<T>, options?: { id?: Id }) => Promise<Stored<T>>;
  /** Attaches a label to the message, by which `interlok-ha messages ls --label` finds it. */
  label: (name: string, value: Id) => void;
}

/** How a handler or an effect has ended. */
interface Ending {
  outcome: "completed" | "failed" | "permanent" | "interrupted" | "unstored";
  value?: unknown;
  thrown?: unknown;
}

/** A call of an effect that has not returned. */
interface Call {
  name: string;
  /** The number of the call whose function has made this one. */
  inside?: number;
  /** Resolves when the call returns or throws. */
  ended: Promise<void>;
  /** The first call inside this one that has failed without the instance's verdict. This one then has no result. */
  failure?: Error;
}

/** One run of a handler. */
interface Attempt {
  permission: Permission;
  lastCall: number;
  /** The calls of effects that have not returned, by their numbers. */
  running: Map<number, Call>;
  /** The labels that no request has carried yet. */
  labels?: Record<string, string>;
  /** The first call that has failed without the instance's verdict. The message cannot end after it. */
  failure?: Error;
  /** Set when the handler has returned. It resolves when the attempt has ended. */
  closed?: Promise<void>;
}

/**
 * The handler and the call of an effect from which the running code was started. A pool or a limiter hands its
 * callbacks the scope of another message, so a scope only shows nesting, and never selects the attempt of a call.
 */
const scopes = new AsyncLocalStorage<{ attempt: Attempt; inside?: number }>();

/**
 * Calls the handler, unless this workflow has completed the message with this id. It returns the handler's value, also
 * for a repeated message. That is undefined if the cluster has no value for the message, which is done nevertheless.
 *
 * If the error is permanent ({@link isPermanent}), stop delivering the message. After any other error, deliver it
 * again. The handler then runs from its beginning, and each effect that has completed is skipped.
 *
 * If a planned stop refuses the message or one of its effects, the error comes only after the program's stop signal.
 *
 * A call inside another handler delivers a message of its own, whose outcome does not change the other message. Such a
 * call does not wait for the stop signal.
 *
 * The content, such as the body of a request, has to be equal in each delivery. It may have plain data, bytes, dates,
 * and instances of classes without methods or getters. If the id was used with other content, the error is permanent,
 * and the first message stays as it is.
 */
export async function deliver<T>(
  workflow: string,
  id: Id,
  handler: ((message: Message) => T | PromiseLike<T>) & StorableResult<T>,
  ...given: [content?: unknown]
): Promise<T | undefined> {
  const name = randomUUID();
  const names = { attempt: name, workflow, id: idText(id) };

  let content: unknown;
  try {
    // A request without a body has to differ from one with a body, so undefined is content too.
    content = given.length > 0 ? contentOf(given[0] ?? null) : undefined;
  } catch (error) {
    // The instance reports the mistake in its status, and refuses the request.
    await post("begin", { ...names, contentError: textOf(error) }).catch(() => {});
    throw error;
  }

  const awaitSignal = !isInsideHandler(); // A planned stop waits for that handler, and sends its signal afterwards.
  const begun = await post("begin", { ...names, content, awaitSignal });
  if (begun.state === "busy") {
    throw new Error(`the message ${JSON.stringify(id)} is in progress; deliver it again later`);
  }
  if (begun.state !== "run") {
    return resultOf(begun, { outcome: "completed", value: begun.value }) as T | undefined;
  }

  using permission = new Permission(name);
  const attempt: Attempt = { permission, lastCall: 0, running: new Map() };
  const returned = await scopes.run({ attempt }, () => endingOf(() => handler(messageOf(attempt)), "failed"));

  const closed = Promise.withResolvers<void>();
  attempt.closed = closed.promise;
  try {
    const ending = markInterruption(await awaitEffects(attempt, returned));
    return (await report(attempt, "end", { labels: takeLabels(attempt) }, ending, "failed")) as T;
  } finally {
    closed.resolve();
  }
}

/** Reports whether the running code was started by a handler whose attempt is in progress. */
function isInsideHandler(): boolean {
  const attempt = scopes.getStore()?.attempt;
  return attempt !== undefined && (!attempt.closed || attempt.running.size > 0);
}

/** Marks the failure of a handler that a planned stop has caused, for example by refusing a message inside it. */
function markInterruption(ending: Ending): Ending {
  const isStopped = causesOf(ending.thrown).some((cause) => cause instanceof Refusal && cause.isBeforeSignal);
  return ending.outcome === "failed" && isStopped ? { ...ending, outcome: "interrupted" } : ending;
}

/** Waits for the effects that the handler has left running, as Promise.all does after an error. */
async function awaitEffects(attempt: Attempt, returned: Ending): Promise<Ending> {
  const [forgotten] = attempt.running.values();
  if (forgotten && returned.outcome === "completed") {
    attempt.failure ??= new Error(`the handler has returned before its effect "${forgotten.name}"; await the effect`);
  }

  for (const { ended } of attempt.running.values()) { // This also visits the calls that are added meanwhile.
    await ended;
  }
  return overrule(returned, attempt.failure);
}

/** Returns the ending of a handler or an effect. It must not be stored if a call inside has had a failure. */
function overrule(ending: Ending, failure: Error | undefined): Ending {
  const isRepeatable = ending.outcome === "failed" || ending.outcome === "interrupted";
  return failure && !isRepeatable ? { outcome: "failed", thrown: failure } : ending;
}

/** Keeps the message and the effects around the running code from completing, as the instance does after a refusal. */
function noteFailure(attempt: Attempt, error: Error): void {
  attempt.failure ??= error;
  let outer = attempt.running.get(enclosingCall(attempt) ?? 0);
  for (; outer; outer = attempt.running.get(outer.inside ?? 0)) {
    outer.failure ??= error;
  }
}

/** Returns the argument for the handler of an attempt. */
function messageOf(attempt: Attempt): Message {
  return {
    effect: (name, fn, options) => callEffect(attempt, name, fn, options?.id),
    label: (name, value) => {
      attempt.labels = { ...attempt.labels, [name.toWellFormed()]: String(value).toWellFormed() };
    },
  };
}

/** Returns the number of the attempt's call whose function contains the running code, if there is one. */
function enclosingCall(attempt: Attempt): number | undefined {
  const scope = scopes.getStore();
  return scope?.attempt === attempt ? scope.inside : undefined;
}

async function callEffect<T>(attempt: Attempt, name: string, fn: EffectFunction<T>, id?: Id): Promise<Stored<T>> {
  const inside = enclosingCall(attempt);
  const call = ++attempt.lastCall;
  const isNested = attempt.running.has(inside ?? 0);
  if (attempt.failure && !isNested) {
    throw attempt.failure;
  }

  // A call that comes after the handler has returned must not overtake the end of its attempt. Nor may it wait for that
  // end while other effects run, because one of them may be waiting for this call.
  if (attempt.closed && !isNested) {
    if (attempt.running.size > 0) {
      throw new Error(`the effect "${name}" does not run, because its handler has ended`);
    }
    await attempt.closed;
  }

  const ended = Promise.withResolvers<void>();
  attempt.running.set(call, { name, inside, ended: ended.promise });
  try {
    const begun = await beginEffect(attempt, { call, name, id: idText(id), inside });
    if (begun.state !== "run") {
      return resultOf(begun, { outcome: "completed", value: begun.value }) as Stored<T>;
    }

    const returned = await scopes.run({ attempt, inside: call }, () => runEffect(attempt, begun.key ?? "", fn));
    const ending = overrule(returned, attempt.running.get(call)?.failure);
    return ((await report(attempt, "effect-end", { call }, ending, "unstored")) ?? null) as Stored<T>;
  } finally {
    attempt.running.delete(call);
    ended.resolve();
  }
}

/** Requests the begin of an effect. It does so again if the permission has expired before the answer was read. */
async function beginEffect(attempt: Attempt, fields: object): Promise<Answer> {
  for (;;) {
    const sent = performance.now();
    const answer = await send(attempt, "effect", { ...fields, labels: takeLabels(attempt) });
    attempt.permission.extend(sent + (answer.forMs ?? 0));
    if (answer.state !== "run" || attempt.permission.isValid) {
      return answer;
    }
  }
}

async function runEffect(attempt: Attempt, key: string, fn: EffectFunction<unknown>): Promise<Ending> {
  const controller = new AbortController();
  using _ = attempt.permission.watch(controller);

  const ending = await endingOf(() => fn({ key, signal: controller.signal }), "unstored");
  const hasThrown = ending.outcome === "failed" || ending.outcome === "permanent";
  return hasThrown && controller.signal.aborted ? { ...ending, outcome: "interrupted" } : ending;
}

function takeLabels(attempt: Attempt): Record<string, string> | undefined {
  const { labels } = attempt;
  attempt.labels = undefined;
  return labels;
}

/** Converts a number to a text. The instance rejects anything else that is no text, such as a missing field. */
function idText(id: unknown): unknown {
  return Number.isSafeInteger(id) || typeof id === "bigint" ? String(id) : id;
}

/** Calls fn. The ending has the outcome unstorable if JSON would change its value. */
async function endingOf(fn: () => unknown, unstorable: Ending["outcome"]): Promise<Ending> {
  let value: unknown;
  try {
    value = await fn();
  } catch (thrown) {
    return { outcome: isPermanent(thrown) ? "permanent" : "failed", thrown };
  }

  try {
    return { outcome: "completed", value: throughJSON(value) };
  } catch (thrown) {
    return { outcome: unstorable, thrown };
  }
}

/**
 * Reports an ending, and returns its value or throws its error. If the instance cannot read the value, the ending gets
 * the outcome unstorable.
 */
async function report(
  attempt: Attempt,
  route: "end" | "effect-end",
  fields: object,
  ending: Ending,
  unstorable: Ending["outcome"],
): Promise<unknown> {
  const { outcome, value } = ending;
  const error = errorTextOf(ending);

  let answer: Answer;
  try {
    answer = await send(attempt, route, { ...fields, outcome, value, error });
  } catch (thrown) {
    if (thrown instanceof Refusal && thrown.isForBody && value !== undefined) {
      return report(attempt, route, fields, { outcome: unstorable, thrown }, unstorable);
    }
    throw thrown;
  }
  return resultOf(answer, ending);
}

/** Returns the text that is stored for an ending. Programs get that of a permanent error, and operators any other. */
function errorTextOf({ outcome, thrown }: Ending): string | undefined {
  if (outcome === "completed") {
    return undefined;
  }
  return outcome === "permanent" ? textOf(thrown) : describe(thrown);
}

/** Sends a request of the attempt, and notes its failure. The instance may not have received it. */
async function send(attempt: Attempt, route: string, fields: object): Promise<Answer> {
  try {
    return await post(route, { attempt: attempt.permission.attempt, ...fields });
  } catch (error) {
    noteFailure(attempt, error as Error);
    throw error;
  }
}

/** Returns the value or throws the error that the instance has recorded. */
function resultOf(answer: Answer, ending: Ending): unknown {
  switch (answer.state) {
    case "completed":
      return ending.value;
    case "permanent":
      throw permanent(answer.error); // Each attempt gets only the text, so that the handler takes the same path.
    default:
      throw ending.thrown;
  }
}
