import assert from "node:assert/strict";
import { test } from "node:test";
import { post } from "../src/instance.ts";

test("a route or a field that the instance lacks is refused with the advice to upgrade it", async () => {
  const advice = /; upgrade the instance before this program$/;
  await assert.rejects(post("later-route", {}), advice);
  await assert.rejects(post("renew", { attempts: [], laterField: true }), advice);
});
