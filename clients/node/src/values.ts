// This file makes sure that JSON never changes a value without an error.
import { hash } from "node:crypto";
import { isAnyArrayBuffer, isDate } from "node:util/types";

/** Returns the copy of a value that JSON gives back. It throws if that would differ from the value. */
export function throughJSON(value: unknown): unknown {
  return value === undefined ? undefined : JSON.parse(JSON.stringify(value, checkField));
}

/** Returns the JSON value from which the instance computes the fingerprint of a message's content. */
export function contentOf(content: unknown): unknown {
  return JSON.parse(JSON.stringify(content, checkContentField));
}

/**
 * Is like checkField, but also accepts what can be compared without being restored. Fingerprints are stored, so these
 * forms must never change.
 */
function checkContentField(this: Record<string, unknown>, key: string): unknown {
  const value = this[key];
  const bytes = isAnyArrayBuffer(value) ? new Uint8Array(value) : value;
  if (ArrayBuffer.isView(bytes)) {
    return { "interlok-ha.bytes": hash("sha256", bytes as Uint8Array) };
  }
  if (isDate(value) && value.constructor.name === "Date") {
    return value.toJSON() ?? "Invalid Date";
  }
  if (typeof value === "object" && value !== null && hasOnlyFields(value)) {
    return value;
  }
  return checked(this, key, "as content, pass only data without methods or getters");
}

/** Reports whether JSON shows all that an object has. A method or a getter could read a private field. */
function hasOnlyFields(value: object): boolean {
  let prototype: object | null = Object.getPrototypeOf(value);
  while (prototype && Reflect.ownKeys(prototype).every((key) => key === "constructor")) {
    prototype = Object.getPrototypeOf(prototype);
  }
  return isPlainPrototype(prototype) && Reflect.ownKeys(value).length === Object.keys(value).length;
}

/** Is a replacer for JSON.stringify. It reads the field itself, because its argument is the result of toJSON. */
function checkField(this: Record<string, unknown>, key: string): unknown {
  return checked(this, key, "return only plain data, such as an id");
}

/** Returns a field, and throws if JSON would change it. */
function checked(holder: Record<string, unknown>, key: string, remedy: string): unknown {
  const value = holder[key];
  const lost = value === undefined && Array.isArray(holder) ? "undefined" : whatJSONChanges(value);
  if (lost) {
    const place = key === "" ? "the value" : `the field ${JSON.stringify(key)}`;
    throw new TypeError(`${place} is ${lost}, which JSON would change; ${remedy}`);
  }
  return value;
}

/** Describes a value that JSON would change, without looking at its fields. It returns "" for any other. */
function whatJSONChanges(value: unknown): string {
  switch (typeof value) {
    case "number":
      return Number.isFinite(value) ? "" : String(value);
    case "bigint":
    case "function":
    case "symbol":
      return `a ${typeof value}`;
    case "object":
      if (value === null || isPlainPrototype(Object.getPrototypeOf(value))) {
        return "";
      }
      return `an object of the class ${value.constructor?.name}`;
    default:
      return "";
  }
}

/**
 * Reports whether a prototype passes on no more than a literal's. Under Jest, a literal may come from another realm,
 * which has prototypes of its own. Fastify gives a query an empty prototype.
 */
function isPlainPrototype(prototype: object | null): boolean {
  if (prototype === null || prototype === Object.prototype || prototype === Array.prototype) {
    return true;
  }

  const className = Object.hasOwn(prototype, "constructor") ? prototype.constructor?.name : undefined;
  const addsNothing = className === "Object" || className === "Array" || Reflect.ownKeys(prototype).length === 0;
  return addsNothing && isPlainPrototype(Object.getPrototypeOf(prototype));
}

/** Parses an answer. It throws for an integer that a number cannot represent, which a Go program may have stored. */
export function parseExactly(text: string): unknown {
  return /\d{16}/.test(text) ? JSON.parse(text, checkInteger) : JSON.parse(text);
}

function checkInteger(key: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  if (/^-?\d{16,}$/.test(source) && String(value) !== source) {
    throw new RangeError(`the stored field ${JSON.stringify(key)} is an integer that JavaScript would round`);
  }
  return value;
}
