// The compiler checks this file, and nothing runs it.
import { deliver, type EffectContext, type Message } from "../src/index.ts";

declare const effect: Message["effect"];
declare function returning<T>(): () => Promise<T>;

interface Row {
  id: number;
  createdAt: Date;
}
interface Tree {
  name: string;
  parent?: Tree;
  children: readonly Tree[];
}
interface Ring {
  next: Ring;
}
type Json = string | number | boolean | null | Json[] | { [key: string]: Json };

export async function refused(): Promise<void> {
  // @ts-expect-error
  await effect("date", () => new Date());
  // @ts-expect-error
  await effect("row", async ({ key }) => ({ key, createdAt: new Date() }));
  // @ts-expect-error
  await effect("rows", returning<Row[]>());
  // @ts-expect-error
  await effect("nested", returning<{ order: { lines: Row[] } }>());
  // @ts-expect-error
  await effect("bigint", returning<{ id: bigint }>());
  // @ts-expect-error
  await effect("map", returning<Map<string, number>>());
  // @ts-expect-error
  await effect("response", ({ signal }) => fetch("/", { signal }));
  // @ts-expect-error
  await deliver("orders", 1, returning<Row>());
}

export async function accepted(): Promise<string> {
  await effect("any", returning<any>());
  await effect("unknown", returning<unknown>());
  await effect("object", returning<object>());
  await effect("void", returning<void>());
  await effect("never", returning<never>());
  await effect("empty", () => ({ lines: [] }));
  await effect("tree", returning<Tree>());
  await effect("ring", returning<Ring>());
  await effect("json", returning<Json>());
  await effect("record", returning<Record<string, unknown>>());
  await effect("brand", returning<{ id: string & { brand: "order" } }>());
  await effect("brand of a row", returning<{ id: string } & { readonly brand: unique symbol }>());
  await effect("wrappers", returning<{ meta: Object; name: String; count: Number; isPaid: Boolean }>());
  await effect("nullable", returning<{ deletedAt: Date | null; paidAt?: Date; at: Date | string }>());
  return (await effect("inferred", async ({ key }) => ({ key }))).key;
}

export async function generic<T, U extends { id: number }>(fn: (call: EffectContext) => Promise<T>, u: U): Promise<U> {
  await effect("same", fn);
  await effect("wrapped", async (call) => ({ value: await fn(call), list: [u] }));
  await effect("part", returning<Pick<U, "id">>());
  await effect("partial", returning<Partial<U>>());
  await effect("list", returning<T[]>());
  await effect("nullable", returning<T | null>());
  await deliver("orders", 1, (message) => message.effect("inner", fn));
  return u;
}

export const forwarding: Message["effect"] = (name, fn, options) => effect(`shop-${name}`, fn, options);
export const ownType: <T>(name: string, fn: () => Promise<T>) => Promise<unknown> = effect;
