// The mark is a global symbol, so that two copies of this package in one program agree.
const mark = Symbol.for("interlok-ha.permanent");

/**
 * Returns an error that a retry would not fix, for you to throw. If an effect throws it, its text is stored like a
 * result. If a handler throws it, the message ends as failed.
 */
export function permanent(error: unknown): Error {
  const options = typeof error === "string" ? {} : { cause: error };
  return Object.assign(new Error(textOf(error), options), { [mark]: true });
}

/** Reports whether an error, or one of its causes, comes from {@link permanent}. */
export function isPermanent(error: unknown): error is Error {
  return causesOf(error).some((cause) => mark in cause);
}

/** Returns the text of whatever was thrown, as valid Unicode of a length that a request can carry. */
export function textOf(error: unknown): string {
  const text = error instanceof Error ? error.message || error.name : String(error);
  return text.slice(0, 4096).toWellFormed();
}

/** Returns the error and its chain of causes. */
function causesOf(error: unknown): Error[] {
  const chain: Error[] = [];
  for (let next = error; next instanceof Error && !chain.includes(next); next = next.cause) {
    chain.push(next);
  }
  return chain;
}
