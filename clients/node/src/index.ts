// The package carries calls to the routes under /v1/deliveries, and their answers back. The instance has the rules.
export { deliver, type EffectContext, type Message } from "./deliver.ts";
export { isPermanent, permanent } from "./errors.ts";
