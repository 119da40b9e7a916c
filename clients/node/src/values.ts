// This file makes sure that JSON never changes a value without an error.

/** Returns the copy of a value that JSON gives back. It throws if that would differ from the value. */
export function throughJSON(value: unknown): unknown {
  return value === undefined ? undefined : JSON.parse(JSON.stringify(value, checkField));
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

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || prototype === Object.prototype || prototype === Array.prototype;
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
