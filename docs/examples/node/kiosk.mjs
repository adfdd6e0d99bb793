import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "coordkv";

/** @param {Readonly<Record<string, string>>} values */
function readLimit(values) {
  const text = values.limit ?? "";
  if (!/^\d+$/.test(text)) throw new Error(`limit must be a whole number, not "${text}"`);
  return Number(text);
}

const client = new Client();
try {
  const config = await client.config("kiosk");
  let limit = readLimit(config.values);
  for (;;) {
    console.log(`at most ${limit}`);
    await sleep(1000);
    try {
      limit = readLimit(config.values);
    } catch (error) {
      console.warn(`keeping the limit ${limit}: ${error}`);
    }
  }
} finally {
  await client.close();
}
