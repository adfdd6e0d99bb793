import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { fake } from "./fake.js";

test("an instance with a warning counts only while none is passing", async () => {
  for (const [statuses, want] of [
    [["warning", "passing", "critical"], ["passing"]],
    [["critical", "warning"], ["warning"]],
    [["critical"], []],
  ]) {
    const instances = statuses.map((status) => ({ id: status, address: "h", port: 1, status }));
    const { client, sent } = fake(() => ({ instances }));
    const ids = (await client.instances("web", { tags: ["v1"] })).map(({ id }) => id);
    deepEqual(ids, want);
    equal(sent[0].path, "/v1/services/web?tag=v1");
  }
});
