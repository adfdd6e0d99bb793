// Takes a lock, and writes and reads a node. Open http://localhost:7070/livez, and paste this into the console of the developer tools.
const ws = new WebSocket("ws://localhost:7070/v1/ws", ["coord.v1.json"]);
const waiting = new Map(), session = { ttl: "15s", name: "a page" };
let last = 0;

function ask(op, fields = {}) { // several may be under way
  return new Promise((done, failed) => {
    waiting.set(++last, { done, failed });
    ws.send(JSON.stringify({ id: last, op, ...fields }));
  });
}

ws.onmessage = ({ data }) => {
  const m = JSON.parse(data);
  if (m.progress) return console.log("waiting behind", m.progress.position);
  if (m.lock) return console.log("lost", m.lock.name);
  const request = waiting.get(m.id);
  if (!request) return; // an event of a watch, or news of the connection
  waiting.delete(m.id);
  m.error ? request.failed(new Error(m.error.detail)) : request.done(m.ok);
};

ws.onopen = async () => {
  await ask("hello", { session }); // to resume, keep the secret of its result in sessionStorage
  const { token } = await ask("lock", { name: "editor", owner: "ann" });
  await ask("create", { path: "/draft", data: "mine, by token " + token });
  console.log((await ask("get", { path: "/draft" })).data);
  await ask("unlock", { name: "editor" });
  await ask("get", { path: "/none" }).catch((e) => console.log(e.message));
  await ask("bye");
  console.log("done");
};
