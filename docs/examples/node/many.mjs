import { Client } from "coordkv";

const client = new Client();
const photos = Array.from({ length: 1000 }, (_, n) => `${n}.jpg`);
const ids = await Promise.all(photos.map((photo) => client.push("photos", photo)));
console.log(`pushed ${ids.length}`);
await client.close();
