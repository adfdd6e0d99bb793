import { Client, CoordError, GrantLostError, OutcomeUnknownError } from "coordkv";

const client = new Client();
try {
  await client.lock("nightly", (grant) => client.set("/report", "done", { fence: grant }), {
    waitMs: 0,
  });
  console.log("the report is written");
} catch (error) {
  if (!(error instanceof CoordError)) throw error;
  if (error instanceof GrantLostError || error instanceof OutcomeUnknownError) {
    console.error("the report may have been written:", error.message);
    process.exitCode = 1;
  } else if (error.code === "lock_held") {
    console.log("another program has the lock");
  } else {
    console.error("the report wasn't written:", error.message);
    process.exitCode = 1;
  }
} finally {
  await client.close();
}
