import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempDisposable } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Duplex } from "node:stream";
import { test, type TestContext } from "node:test";
import { Stream } from "../src/stream.ts";

/** Returns a stream to a server that plays the instance. */
async function streamTo(t: TestContext, server: Server): Promise<Stream> {
  const folder = await mkdtempDisposable(join(tmpdir(), "stream"));
  const path = join(folder.path, "socket");
  await once(server.listen(path).unref(), "listening");
  t.after(() => folder.remove());
  return new Stream(() => path);
}

/** Returns a server that accepts each upgrade, and passes the lines to a function. */
function upgrading(receive: (socket: Duplex, tag: string, body: string) => void): Server {
  return createServer().on("upgrade", (request, socket) => {
    request.socket.unref();
    socket.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: any\r\n\r\n");
    createInterface({ input: socket }).on("line", (line) => {
      const [tag = "", , body = ""] = line.split("\t");
      receive(socket, tag, body);
    });
  });
}

test("a request is sent again after its connection has ended", async (t) => {
  const answersOnce = upgrading((socket, tag, body) => socket.writable && socket.end(`${tag}\t200\t${body}\n`));
  const stream = await streamTo(t, answersOnce);

  const bodies = ["1", "é".repeat(200_000), "3"];
  const replies = await Promise.all(bodies.map((body) => stream.exchange("begin", body)));
  assert.deepEqual(replies, bodies.map((text) => ({ status: 200, text })));
});

test("a request fails if a new connection answers nothing", async (t) => {
  const stream = await streamTo(t, upgrading((socket) => socket.end()));
  await assert.rejects(stream.exchange("begin", "{}"), /has closed the connection/);
  await assert.rejects(new Stream(() => "/absent").exchange("begin", "{}"), /reach the instance/);
});

test("a refusal of the stream answers each request", async (t) => {
  const stream = await streamTo(t, createServer((_, response) => response.writeHead(404).end("{}")));
  const replies = await Promise.all([stream.exchange("begin", "1"), stream.exchange("begin", "2")]);
  assert.deepEqual(replies, [{ status: 404, text: "{}" }, { status: 404, text: "{}" }]);
});
