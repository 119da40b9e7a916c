import { existsSync, readFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { join } from "node:path";
import { parseExactly } from "./values.ts";

/** The answer to the begin or the end of a message or an effect. */
export interface Answer {
  state: "run" | "busy" | "completed" | "failed" | "permanent";
  key?: string;
  forMs?: number;
  value?: unknown;
  error?: string;
}

/** A response with the status of an error. */
export class Refusal extends Error {
  /** True if the instance could not accept the request's body. It has then recorded nothing. */
  readonly isForBody: boolean;

  constructor(status: number, problem: { detail: string; mend?: string }) {
    const remedy = status === 404 ? "upgrade the instance before this program" : problem.mend;
    super(remedy ? `${problem.detail}; ${remedy}` : problem.detail);
    this.isForBody = status === 400 || status === 413;
  }
}

// The instance accepts 512 connections, which all worker processes share. Renewals have one of their own, so that they
// never queue behind commits.
const calls = new Agent({ keepAlive: true, maxSockets: 16, timeout: 5000 });
const renewals = new Agent({ keepAlive: true, maxSockets: 1, timeout: 5000 });

// The instance hangs up on a larger body, so that its answer may get lost.
const maxBody = 1 << 20;

let socketPath: string | undefined;

/** Sends a request to a route under /v1/deliveries, and returns its answer. */
export async function post<T = Answer>(route: string, body: object): Promise<T> {
  socketPath ??= findSocket();
  const json = JSON.stringify(body);
  if (Buffer.byteLength(json) > maxBody) {
    throw new Refusal(413, { detail: `the request has more than ${maxBody} bytes` });
  }

  const { status, text } = await exchange(route, json);
  if (status !== 200) {
    throw new Refusal(status, JSON.parse(text));
  }
  return parseExactly(text) as T;
}

function exchange(route: string, body: string): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const agent = route === "renew" ? renewals : calls;
    const sent = request({ agent, socketPath, method: "POST", path: `/v1/deliveries/${route}` }, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => (text += chunk));
      response.on("end", () => resolve({ status: response.statusCode ?? 0, text }));
      response.on("error", reject);
    });

    // The instance may just have closed an idle connection. Each request may be sent again.
    sent.on("error", (cause) => {
      if (sent.reusedSocket) {
        resolve(exchange(route, body));
      } else {
        reject(new Error(`reach the instance of interlok-ha: ${cause.message}`, { cause }));
      }
    });
    sent.end(body);
  });
}

/** Returns the socket of the instance that runs this program, as its command or as a unit of systemd. */
function findSocket(): string {
  let found = process.env.INTERLOK_HA_SOCKET;

  const credentials = process.env.CREDENTIALS_DIRECTORY;
  if (!found && credentials && existsSync(join(credentials, "interlok-ha"))) {
    found = /^INTERLOK_HA_SOCKET=(.*)$/m.exec(readFileSync(join(credentials, "interlok-ha"), "utf8"))?.[1];
  }

  if (!found) {
    throw new Error("no instance has started this program; try it with: interlok-ha dev -- node PROGRAM");
  }
  return found;
}
