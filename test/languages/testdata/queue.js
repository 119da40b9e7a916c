// This is the producer for the guide's worker. Its first argument is one of these:
//
//   add ITEM...   adds a job with BullMQ's default options for each item
//   ended         prints a line for each time that a job has ended, with its item and its value or error
import { Queue } from "bullmq";
import { Redis } from "ioredis";

const [command, ...items] = process.argv.slice(2);
const connection = new Redis(process.env.REDIS_URL);
const queue = new Queue("orders", { connection });

if (command === "add") {
  await queue.addBulk(items.map((item) => ({ name: "order", data: { item } })));
} else {
  for (const [, [, event, , id]] of await connection.xrange(queue.toKey("events"), "-", "+")) {
    if (event === "completed" || event === "failed") {
      const job = await queue.getJob(id);
      console.log(job.data.item, event, job.returnvalue ?? job.failedReason);
    }
  }
}
await connection.quit();
