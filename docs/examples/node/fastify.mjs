import Fastify from "fastify";
import { Client, CoordError, GrantLostError, OutcomeUnknownError } from "coordkv";

const app = Fastify({ logger: true });
const client = new Client({ onWarning: (warning) => app.log.warn(warning) });

app.post("/points/:user(^\\d+$)", (request) => {
  const { user } = /** @type {{ user: string }} */ (request.params);
  return client.lock(
    `user-${user}`,
    async (grant) => {
      const node = await client.get(`/points/${user}`);
      const total = Number(node?.data ?? 0) + 1;
      await client.set(`/points/${user}`, String(total), { parents: true, fence: grant });
      return total;
    },
    { waitMs: 5000 },
  );
});

app.setErrorHandler((error, request, reply) => {
  if (!(error instanceof CoordError)) throw error;
  request.log.warn(error);
  if (error instanceof GrantLostError || error instanceof OutcomeUnknownError) {
    reply.code(500).send("The points may have been added. Check before you try again.");
  } else if (error.code === "lock_held") {
    reply.code(409).send("This user is busy. Try again.");
  } else if (["denied", "unauthenticated"].includes(error.code)) {
    reply.code(500).send("No points were added. The server lacks a permission.");
  } else {
    reply.code(503).send("No points were added. Try again later."); // usually an outage
  }
});

app.addHook("onSend", async (request, reply) => {
  if (!app.server.listening) reply.header("connection", "close");
});

const stopped = new Promise((stop) => process.once("SIGTERM", stop).once("SIGINT", stop));
const work = () =>
  client.work("mail", (item) => client.set("/last-mail", item.data), { drainMs: 20_000 });

try {
  await app.listen({ host: "127.0.0.1", port: Number(process.env.PORT ?? 8000) });
  await Promise.race([stopped, work(), work()]); // throws the error of a worker
} finally {
  await app.close().finally(() => client.close()); // requests still need the client
}
process.exit(); // also ends a job that has ignored its signal
