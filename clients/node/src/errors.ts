// The mark is a global symbol, so that two copies of this package in one program agree.
const mark = Symbol.for("interlok-ha.permanent");

/** The number of errors that one description has at most. */
const maxCauses = 16;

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

/** Returns the text with which a permanent error is stored. It has no causes, because callers get to see it. */
export function textOf(error: unknown): string {
  return fitted(error instanceof Error ? error.message || error.name : String(error));
}

/** Describes whatever was thrown for an operator, together with its causes. */
export function describe(thrown: unknown): string {
  // The set grows while it is visited, and visits each member once, even if the causes form a cycle.
  const found = new Set([thrown]);
  let text = "";
  for (const next of found) {
    const { cause, errors } = Object(next) as Partial<AggregateError>;
    const causes = isError(next) && Array.isArray(errors) ? [cause, ...errors] : [cause];
    for (const one of causes) {
      if (one !== undefined && one !== null && found.size < maxCauses) {
        found.add(one);
      }
    }

    // Many errors repeat the text of their cause.
    const summary = summaryOf(next);
    if (!text.includes(summary)) {
      text = text ? `${text}: ${summary}` : summary;
    }
  }
  return fitted(text);
}

/** Returns the message and the code of a thrown value. Its other fields stay out, because they may have secrets. */
function summaryOf(thrown: unknown): string {
  if (Object(thrown) !== thrown) {
    return String(thrown);
  }

  const fields = thrown as Record<string, unknown>;
  const message = scalarText(fields.message) || (isError(thrown) ? scalarText(thrown.name) : "");
  const code = scalarText(fields.code);
  if (!message) {
    return code || "an object without a message or a code";
  }
  return message.includes(code) ? message : `${message} (${code})`;
}

function scalarText(field: unknown): string {
  return typeof field === "string" || typeof field === "number" ? String(field) : "";
}

/** Returns a text as valid Unicode of a length that a request can carry. */
function fitted(text: string): string {
  return text.slice(0, 4096).toWellFormed();
}

/** Also recognises an error of another realm. Under Jest, the errors of Node.js itself are such errors. */
function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value);
}

/** Returns the error and its chain of causes. */
export function causesOf(error: unknown): Error[] {
  const chain: Error[] = [];
  for (let next = error; isError(next) && !chain.includes(next); next = next.cause) {
    chain.push(next);
  }
  return chain;
}
