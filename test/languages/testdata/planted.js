// This program provokes each error of the package about a value. Its argument is in each of these values.
import { deliver, permanent } from "../../../clients/node/src/index.ts";

const secret = process.argv[2];
const cycle = { secret };
cycle.self = cycle;

const unstorable = [
  { secret, paid: new Date(Number(secret)) },
  new Map([[secret, secret]]),
  [secret, NaN],
  BigInt(secret),
  Symbol(secret),
  cycle,
  Buffer.from(secret),
  secret.repeat(20_000),
];

for (const [i, value] of unstorable.entries()) {
  const passOn = (error) => Promise.reject(permanent(error));
  await Promise.allSettled([
    deliver("node", `result-${i}`, ({ effect }) => effect("read", () => value).catch(passOn)),
    deliver("node", `value-${i}`, () => value),
    deliver("node", `content-${i}`, () => deliver("node", `inner-${i}`, () => {}, value)),
  ]);
}
