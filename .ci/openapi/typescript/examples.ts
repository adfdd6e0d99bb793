// Common uses of a generated client. They have no casts, because a cast would hide a missing type.
import createClient from "openapi-fetch";
import type { paths } from "./generated/api.js";

declare const process: { argv: string[] }; // saves a dependency on the types of Node.js

const client = createClient<paths>({ baseUrl: process.argv[2] });

function expect<T>(what: string, got: T, want: NoInfer<T>) {
  if (got !== want) {
    throw new Error(`${what}: got ${JSON.stringify(got)}, want ${JSON.stringify(want)}`);
  }
}

// A flag is a boolean, or a string.
for (const parents of [true, "true"] as const) {
  const put = await client.PUT("/v1/nodes/{path}", {
    params: { path: { path: `typescript/${typeof parents}/node` }, query: { parents } },
    body: "value",
    bodySerializer: (body) => body, // the default would store JSON, with quotes
  });
  expect("create a node", put.response.status, 201);
}

// The parameters select one of several shapes, so the program narrows the result.
const path = { path: "typescript/boolean/node" };
const { data: node } = await client.GET("/v1/nodes/{path}", { params: { path, query: { raw: false } } });
expect("read a node", node && "data" in node ? node.data : undefined, "value");

const raw = await client.GET("/v1/nodes/{path}", { params: { path, query: { raw: true } }, parseAs: "text" });
expect("read only the data", raw.data, "value");

const watch = await client.GET("/v1/watch/{path}", { params: { path, query: { initial: true } } });
expect("watch a node", watch.data?.nodes?.[0].data, "value");

const file = await client.GET("/v1/export/{path}", { params: { path } });
expect("export a node", file.data?.["."], "value");

// A lock, and the error for a second client.
const lock = { path: { id: "typescript" }, query: { ttl: "1m", wait: "0s" } };
const grant = await client.POST("/v1/locks/{id}", { params: lock });
expect("get a fencing token", BigInt(grant.data?.token ?? 0) > 0, true);

const busy = await client.POST("/v1/locks/{id}", { params: lock });
expect("acquire a held lock", busy.error?.code, "lock_held");

// A configuration.
const app = { id: "typescript" };
await client.PUT("/v1/config/{id}", { params: { path: app }, body: { values: { color: "red" } } });

const config = await client.GET("/v1/config/{id}", { params: { path: app, query: { version: 1 } } });
expect("read a configuration", config.data?.values.color, "red");
