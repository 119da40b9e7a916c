// This file makes sure that JSON never changes a value without an error.
import { hash } from "node:crypto";
import { isAnyArrayBuffer } from "node:util/types";

/** Returns the copy of a value that JSON gives back. It throws if that would differ from the value. */
export function throughJSON(value: unknown): unknown {
  return value === undefined ? undefined : JSON.parse(JSON.stringify(value, checkField));
}

/** Returns the JSON value from which the instance computes the fingerprint of a message's content. */
export function contentOf(content: unknown): unknown {
  return JSON.parse(JSON.stringify(content, checkContentField));
}

/** Is like checkField, but replaces bytes with their digest. Fingerprints are stored, so its form must never change. */
function checkContentField(this: Record<string, unknown>, key: string): unknown {
  const value = this[key];
  const bytes = isAnyArrayBuffer(value) ? new Uint8Array(value) : value;
  if (ArrayBuffer.isView(bytes)) {
    return { "interlok-ha.bytes": hash("sha256", bytes as Uint8Array) };
  }
  return checkField.call(this, key);
}

/** Is a replacer for JSON.stringify. It reads the field itself, because its argument is the result of toJSON. */
function checkField(this: Record<string, unknown>, key: string): unknown {
  const value = this[key];
  const lost = value === undefined && Array.isArray(this) ? "undefined" : whatJSONChanges(value);
  if (lost) {
    const place = key === "" ? "the value" : `the field ${JSON.stringify(key)}`;
    throw new TypeError(`${place} is ${lost}, which JSON would change; return only plain data, such as an id`);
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
      return value === null || isPlain(value) ? "" : `an object of the class ${value.constructor?.name}`;
    default:
      return "";
  }
}

/**
 * Reports whether an object inherits no more than a literal does. Under Jest, a literal may come from another realm,
 * which has prototypes of its own. Fastify gives a query an empty prototype.
 */
function isPlain(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === null || prototype === Object.prototype || prototype === Array.prototype) {
    return true;
  }

  const className = Object.hasOwn(prototype, "constructor") ? prototype.constructor?.name : undefined;
  const addsNothing = className === "Object" || className === "Array" || Reflect.ownKeys(prototype).length === 0;
  return addsNothing && isPlain(prototype);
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
