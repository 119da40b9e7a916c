import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Stream } from "./stream.ts";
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
  /** True if a planned stop has refused the request, and the program has not got its stop signal yet. */
  readonly isBeforeSignal: boolean;

  constructor(status: number, problem: { detail: string; mend?: string; state?: string }) {
    const isInstanceOlder = status === 404 || problem.state === "unsupported";
    const remedy = isInstanceOlder ? "upgrade the instance before this program" : problem.mend;
    super(remedy ? `${problem.detail}; ${remedy}` : problem.detail);
    this.isForBody = status === 400 || status === 413;
    this.isBeforeSignal = problem.state === "before-signal";
  }
}

// Renewals have a stream of their own, so that they never queue behind commits.
const calls = new Stream(findSocket);
const renewals = new Stream(findSocket);

// The instance hangs up on a larger body, so that its answer would get lost.
const maxBody = 1 << 20;

/** Sends a request to a route under /v1/deliveries, and returns its answer. */
export async function post<T = Answer>(route: string, body: object): Promise<T> {
  const json = JSON.stringify(body);
  if (Buffer.byteLength(json) > maxBody) {
    throw new Refusal(413, { detail: `the request has more than ${maxBody} bytes` });
  }

  const stream = route === "renew" ? renewals : calls;
  const { status, text } = await stream.exchange(route, json);
  if (status !== 200) {
    throw new Refusal(status, JSON.parse(text));
  }
  return parseExactly(text) as T;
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
