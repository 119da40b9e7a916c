import { setTimeout as sleep } from "node:timers/promises";
import { post } from "./instance.ts";

// The older a permission is, the shorter is the pause of the machine that an effect outlasts.
const renewalMs = 50;

// A request may have 1 MiB, and each attempt takes 39 bytes of it.
const attemptsPerRenewal = 5000;

/** The permissions of the attempts in progress, which share one renewal. */
const active = new Set<Permission>();
let isRenewing = false;

/** The time until which the effects of one attempt may run. It is renewed until it is disposed of. */
export class Permission {
  readonly attempt: string;
  /** The end of the permission, on the clock of performance.now. */
  #until = 0;
  /** The controllers of the running effects. */
  readonly #running = new Set<AbortController>();
  #timer: NodeJS.Timeout | undefined;

  constructor(attempt: string) {
    this.attempt = attempt;
    active.add(this);
    if (!isRenewing) {
      void keepRenewing();
    }
  }

  get isValid(): boolean {
    return performance.now() < this.#until;
  }

  extend(until: number): void {
    this.#until = Math.max(this.#until, until);
  }

  /** Aborts the signals of the running effects. */
  revoke(why: string): void {
    for (const controller of this.#running) {
      controller.abort(new Error(why));
    }
  }

  /** Aborts the controller when the permission ends, unless the result has been disposed of. */
  watch(controller: AbortController): Disposable {
    this.#running.add(controller);
    if (!this.#timer) {
      this.#checkExpiry();
    }
    return { [Symbol.dispose]: () => this.#running.delete(controller) };
  }

  #checkExpiry(): void {
    this.#timer = undefined;
    if (this.isValid) {
      this.#timer = setTimeout(() => this.#checkExpiry(), this.#until - performance.now());
    } else {
      this.revoke("the permission to work has expired, because the program was blocked or the instance was silent");
    }
  }

  [Symbol.dispose](): void {
    active.delete(this);
    clearTimeout(this.#timer);
  }
}

async function keepRenewing(): Promise<void> {
  isRenewing = true;
  await sleep(renewalMs);
  while (active.size > 0) {
    const all = [...active];
    const requests: Promise<void>[] = [];
    for (let first = 0; first < all.length; first += attemptsPerRenewal) {
      requests.push(renew(all.slice(first, first + attemptsPerRenewal)));
    }

    await Promise.allSettled(requests); // Without an answer, the permissions expire.
    await sleep(renewalMs);
  }
  isRenewing = false;
}

async function renew(permissions: Permission[]): Promise<void> {
  const sent = performance.now();
  const attempts = permissions.map((permission) => permission.attempt);
  const answer = await post<{ forMs: number; refused?: Record<string, string> }>("renew", { attempts });

  for (const permission of permissions) {
    const why = answer.refused?.[permission.attempt];
    if (why) {
      permission.revoke(why);
    } else {
      permission.extend(sent + answer.forMs);
    }
  }
}
