import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { lastLine } from "../src/progress.js";
import { fake } from "./fake.js";

test("a stream takes the memory of one line, however it is split", () => {
  const stream = Buffer.from(`${'{"event":"alive"}\n'.repeat(9)}{"event":"acquired"}\n`);
  for (let size = 1; size < 40; size++) {
    let kept = Buffer.alloc(0);
    for (let at = 0; at < stream.length; at += size) {
      kept = lastLine([kept, stream.subarray(at, at + size)]);
    }
    equal(`${kept}`, '{"event":"acquired"}\n');
  }
});

test("a limited wait works with a small max-poll at members of release 0.10", async () => {
  const detail = 'wait: must be a duration from "0s" to "3s"';
  const refusal = { status: 400, code: "bad_request", outcome: "refused", detail };
  const { client, sent } = fake((_, { path }) => (path.includes("wait=") ? refusal : null));
  await client.lock("a", () => {}, { waitMs: 8000 });

  const asked = sent.filter(({ route }) => route === "POST /v1/locks/a");
  deepEqual(asked.at(-1).headers.prefer, "wait=8, coord-progress");
});
