// Takes a lock, and writes and reads a node. Open http://localhost:7070/livez, and paste this into
// the console of the developer tools.

// Returns a function that sends a request, and returns its result. Several may be under way.
async function connect(url) {
  const ws = new WebSocket(url, ["coord.v1.json"]);
  const waiting = new Map();
  let last = 0;

  ws.onmessage = ({ data }) => {
    const m = JSON.parse(data);
    if (m.progress) return console.log("waiting behind", m.progress.position);
    if (m.lock) return console.log("lost", m.lock.name);
    if (m.error && !m.id) return console.error(m.error.detail); // the connection closes next
    waiting.get(m.id)?.(m);
    waiting.delete(m.id);
  };
  ws.onclose = () => {
    const error = { code: "outcome_unknown", detail: "the connection closed before the response" };
    for (const respond of waiting.values()) respond({ error });
  };
  await new Promise((done) => (ws.onopen = ws.onerror = done));

  return async (op, fields = {}) => {
    if (ws.readyState !== WebSocket.OPEN) throw new Error(`no connection to ${url}`);
    ws.send(JSON.stringify({ id: ++last, op, ...fields }));
    const { ok, error } = await new Promise((respond) => waiting.set(last, respond));
    if (error) throw new Error(`${error.code}: ${error.detail}`);
    return ok;
  };
}

async function edit() {
  const ask = await connect("ws://localhost:7070/v1/ws");
  await ask("hello", { session: { ttl: "15s", name: "a page" } });
  try {
    const { token } = await ask("lock", { name: "editor", owner: "ann" });
    await ask("txn", {
      checks: [{ op: "holder", dir: "editor", token }], // stale_token if the lock was lost
      ops: [{ op: "create", path: "/draft", data: `mine, by token ${token}`, replace: true }],
    });
    console.log((await ask("get", { path: "/draft" })).data);
    await ask("unlock", { name: "editor", token });
  } finally {
    // This ends the session, which frees the lock after an error too.
    await ask("bye").catch((e) => console.error("the session is left to expire:", e.message));
  }
  console.log("done");
}

edit().catch((e) => console.error("failed:", e.message));
