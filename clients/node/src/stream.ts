// This file carries requests to the instance as lines on one connection. PROTOCOL.md §12.8 has the format.
import { request } from "node:http";
import type { Socket } from "node:net";
import { text as readText } from "node:stream/consumers";

const protocol = "interlok-ha-deliveries/1";

/** The status and the body of an answer. */
interface Reply {
  status: number;
  text: string;
}

/** A request that has no answer yet. */
interface Pending {
  line: string;
  resolve: (reply: Reply) => void;
  reject: (error: Error) => void;
}

/** A connection to the instance, which is opened when a request needs it. */
export class Stream {
  readonly #findSocket: () => string;
  /** The requests without an answer, by their tags. A connection is open or being opened while there are any. */
  readonly #pending = new Map<number, Pending>();
  #lastTag = 0;
  #socket: Socket | undefined;

  constructor(findSocket: () => string) {
    this.#findSocket = findSocket;
  }

  /** Sends a request, and returns its answer. It does not wait for the answers to earlier requests. */
  exchange(route: string, body: string): Promise<Reply> {
    if (!this.#socket && this.#pending.size === 0) {
      this.#connect(this.#findSocket());
    }

    const tag = ++this.#lastTag;
    const line = `${tag}\t${route}\t${body}\n`;
    const { promise, resolve, reject } = Promise.withResolvers<Reply>();
    this.#pending.set(tag, { line, resolve, reject });
    if (this.#socket) {
      send(this.#socket, line);
    }
    return promise;
  }

  #connect(socketPath: string): void {
    const headers = { connection: "upgrade", upgrade: protocol };
    const opening = request({ socketPath, agent: false, method: "POST", path: "/v1/deliveries/begin", headers });
    opening.on("error", (cause) => this.#fail(cause));
    opening.on("upgrade", (_, socket) => this.#use(socket, socketPath));

    // If the instance refuses the upgrade, its response becomes the answer to every pending request.
    opening.on("response", (response) => {
      readText(response).then(
        (text) => this.#takeAll().forEach((pending) => pending.resolve({ status: response.statusCode ?? 0, text })),
        (cause) => this.#fail(cause),
      );
    });
    opening.end();
  }

  #use(socket: Socket, socketPath: string): void {
    this.#socket = socket;
    for (const { line } of this.#pending.values()) {
      send(socket, line);
    }

    let incomplete = "";
    let hasAnswered = false;
    socket.setEncoding("utf8");
    socket.on("data", (chunk: string) => {
      const lines = (incomplete + chunk).split("\n");
      incomplete = lines.pop() ?? "";
      hasAnswered ||= lines.length > 0;
      lines.forEach((line) => this.#receive(line));

      if (this.#pending.size === 0) {
        socket.unref(); // An idle stream must not keep the program from exiting.
      }
    });

    let cause = new Error("it has closed the connection");
    socket.on("error", (error) => (cause = error));
    socket.on("end", () => socket.destroy());
    socket.on("close", () => {
      this.#socket = undefined;
      if (hasAnswered && this.#pending.size > 0) {
        this.#connect(socketPath); // Each request may be sent again.
      } else {
        this.#fail(cause);
      }
    });
  }

  #receive(line: string): void {
    const [tag, status, text = ""] = line.split("\t");
    this.#pending.get(Number(tag))?.resolve({ status: Number(status), text });
    this.#pending.delete(Number(tag));
  }

  #fail(cause: Error): void {
    for (const { reject } of this.#takeAll()) {
      reject(new Error(`reach the instance of interlok-ha: ${cause.message}`, { cause }));
    }
  }

  #takeAll(): Pending[] {
    const all = [...this.#pending.values()];
    this.#pending.clear();
    return all;
  }
}

/** Writes a line. The lines of all handlers that are ready to run are sent with one system call. */
function send(socket: Socket, line: string): void {
  if (!socket.writableCorked) {
    socket.ref().cork();
    process.nextTick(() => socket.uncork());
  }
  socket.write(line);
}
