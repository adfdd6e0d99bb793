import { Client } from "coordkv";

const client = new Client();
for (const signal of ["SIGTERM", "SIGINT"]) process.once(signal, () => client.close());

/** @param {string} page */
async function requestBuild(page) {
  await client.set(`/dirty/${page}`, "", { parents: true });
  await client.push("builds", page);
}

for (let n = 0; n < 3; n++) await requestBuild("home");

await client.work("builds", ({ data: page, signal }) => {
  const build = async (/** @type {import("coordkv").Grant} */ fence) => {
    const mark = await client.get(`/dirty/${page}`);
    if (!mark) return;

    console.log(`building ${page}`);
    await client.delete(mark.path, { ifMatch: mark.etag, fence }).catch((error) => {
      if (error.code !== "bad_version") throw error; // a newer request, whose item follows
    });
  };
  return client.lock(`build-${page}`, build, { signal });
});
