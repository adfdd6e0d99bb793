import { Client } from "coordkv";

const client = new Client();
await client.lock("nightly", (grant) => client.set("/report", "done", { fence: grant }));
await client.close();
