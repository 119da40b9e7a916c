// These types let the compiler refuse a result that values.ts would always refuse when the program runs.

/**
 * Accepts any function, unless its result of the type T can never be stored. The text appears in the compiler's error.
 *
 * For a type parameter, as in a generic helper, the compiler cannot resolve the condition. It then takes the branch of
 * Refusal that is not `any`, so such a helper compiles.
 */
export type StorableResult<T> = [Refusal<T>] extends [never]
  ? unknown
  : "JSON cannot store this result, because it has a Date, a bigint or a method; return plain data, such as an id";

type Refusal<T> = true extends IsRefused<T, []> ? any : never;

/** Is true if no member of the union T can be stored. So `Date | null` passes, because its value may always be null. */
type IsRefused<T, Depth extends unknown[]> = [T] extends [never]
  ? false
  : true extends CanStore<T, Depth>
    ? false
    : true;

/** Judges each member of a union. Only six levels count, so that a recursive type ends. */
type CanStore<T, Depth extends unknown[]> = Depth["length"] extends 6
  ? true
  : null extends T // This also holds for any and unknown, and for each type without strictNullChecks.
    ? true
    : T extends string | number | boolean | void | symbol // A symbol is usually a brand, which only the type has.
      ? true
      : [Extract<string | number | boolean, T>] extends [never] // Object, String and the like admit plain values.
        ? T extends bigint | Function
          ? false
          : true extends IsPartRefused<T, [...Depth, unknown]>
            ? false
            : true
        : true;

/** Includes true if the items of an array are refused, or one of the fields of an object. */
type IsPartRefused<T, Depth extends unknown[]> = T extends readonly (infer Item)[]
  ? IsRefused<Item, Depth>
  : { [Field in keyof T & string]: IsRefused<T[Field], Depth> }[keyof T & string];
