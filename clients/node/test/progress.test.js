import { equal } from "node:assert/strict";
import { test } from "node:test";
import { lastLine } from "../src/progress.js";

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
