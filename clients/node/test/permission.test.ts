import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempDisposable } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { Permission } from "../src/permission.ts";

test("more attempts are renewed than fit into one request", async () => {
  const waiting = new Set(Array.from({ length: 30_000 }, (): string => randomUUID()));
  const allRenewed = Promise.withResolvers<void>();

  const instance = createServer().on("upgrade", (request, socket) => {
    request.socket.unref();
    socket.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: any\r\n\r\n");
    createInterface({ input: socket }).on("line", (line) => {
      const [tag, , body = ""] = line.split("\t");
      JSON.parse(body).attempts.forEach((name: string) => waiting.delete(name));
      socket.write(`${tag}\t200\t{"forMs":1000}\n`);
      if (waiting.size === 0) {
        allRenewed.resolve();
      }
    });
  });

  await using folder = await mkdtempDisposable(join(tmpdir(), "permission"));
  process.env.INTERLOK_HA_SOCKET = join(folder.path, "socket");
  await once(instance.listen(process.env.INTERLOK_HA_SOCKET).unref(), "listening");

  using permissions = new DisposableStack();
  waiting.forEach((name) => permissions.use(new Permission(name)));
  await Promise.race([allRenewed.promise, once(AbortSignal.timeout(10_000), "abort")]);
  assert.equal(waiting.size, 0);
});
