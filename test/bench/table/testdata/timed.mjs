// The timed program in Node.js. It answers on standard input as package turn describes. Its arguments are one of these:
//
//   hooks MODULE       our package
//   inbox FOLDER URL   a table in PostgreSQL, with the libraries that are installed in the folder
//   dbos FOLDER URL    DBOS
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const [side, path, url] = process.argv.slice(2);
const receipt = "receipt-4711";

// Each side returns a function that runs a message with so many effects, and returns how many of them have run.
const sides = {
  async hooks() {
    const { deliver } = await import(path);
    return (id, effects) =>
      deliver("orders", id, async ({ effect }) => {
        let ran = 0;
        for (let n = 0; n < effects; n++) {
          await effect("charge", () => (ran++, receipt), { id: n });
        }
        return ran;
      });
  },

  // These are the statements of the inbox in Go, and they are prepared as there.
  async inbox() {
    const { Pool } = createRequire(`${path}/`)("pg");
    const db = new Pool({ connectionString: url, max: 64, idleTimeoutMillis: 0 });
    await db.query(
      "CREATE TABLE inbox (id text PRIMARY KEY, effects int, result text, done boolean NOT NULL DEFAULT false)",
    );
    const begin = { name: "begin", text: "INSERT INTO inbox (id) VALUES ($1) ON CONFLICT DO NOTHING" };
    const end = { name: "end", text: "UPDATE inbox SET effects = $2, result = $3, done = $4 WHERE id = $1" };

    return async (id, effects) => {
      const isNew = (await db.query({ ...begin, values: [id] })).rowCount === 1;
      let ran = 0;
      for (let n = 1; isNew && n <= effects; n++) {
        ran += (await db.query({ ...end, values: [id, n, receipt, n === effects] })).rowCount;
      }
      return ran;
    };
  },

  async dbos() {
    const { DBOS } = createRequire(`${path}/`)("@dbos-inc/dbos-sdk");
    const order = DBOS.registerWorkflow(
      async (effects) => {
        let ran = 0;
        for (let n = 0; n < effects; n++) {
          await DBOS.runStep(async () => (ran++, receipt), { name: "charge" });
        }
        return ran;
      },
      { name: "order" },
    );

    DBOS.setConfig({ name: "bench", logLevel: "error", systemDatabaseUrl: url });
    await DBOS.launch();
    return (id, effects) => DBOS.withNextWorkflowID(id, () => order(effects));
  },
};

/** Plays a turn, and returns the answer for it. */
async function play(run, callers, size, nanoseconds, prefix) {
  const now = () => Math.round(performance.now() * 1e6);
  const times = [];
  const began = now();

  await Promise.all(
    Array.from({ length: callers }, async (_, caller) => {
      for (let n = 0; n === 0 || now() - began < nanoseconds; n++) {
        const started = now();
        const ran = await run(`${prefix}-${caller}-${n}`, size);
        if (ran !== size) {
          throw new Error(`${ran} effects have run, want ${size}`);
        }
        times.push(now() - started);
      }
    }),
  );

  const took = now() - began;
  times.sort((a, b) => a - b);
  return `done ${times.length} ${took} ${times[Math.floor(times.length * 0.99)]} 0`;
}

const answer = (line) => process.stdout.write(`${line}\n`);
globalThis.console = new console.Console(process.stderr); // A library may print.
const run = await sides[side]();

let load;
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "go") {
    const [, callers, size, nanoseconds, prefix] = load;
    answer(await play(run, Number(callers), Number(size), Number(nanoseconds), prefix).catch(String));
  } else {
    load = line.split(" ");
    answer("ready");
  }
}
