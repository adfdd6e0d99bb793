// Tells a member's success from a proxy's own 2xx, if the member's header is missing.

/** For each kind of route, a member's success has all the fields of one of these groups. */
const FIELDS = new Map([
  ["barriers", "barrier barriers"],
  ["cluster", "state_level"],
  ["config", "app,set app,changes app,versions apps"],
  ["counters", "counter counters deleted"],
  ["elections", "election elections"],
  ["fence", "resource,token"],
  ["groups", "group groups"],
  ["latches", "latch latches deleted"],
  ["leases", "id,ttl id,closed alive,ended leases"],
  ["locks", "lock locks"],
  ["nodes", "path,stat path,deleted path,quota path,nodes path,mzxid"],
  ["once", "once"],
  ["queues", "queue queues deleted"],
  ["services", "registered deregistered service,instances services"],
  ["sessions", "id,ttl id,closed sessions"],
  ["shards", "sets owners deleted"],
  ["txn", "zxid,results"],
  ["watch", "events,next"],
]);
const KIND = /^\/v1\/(cluster\/|\w+)/; // the routes below the cluster's status have other fields
const RECEIVE = /^\/v1\/queues\/[^/?]+\/receive(\?|$)/;

/**
 * Only `request` calls routes that aren't listed, and its caller must judge the result.
 * @param {import("./transport.js").Request} request @param {number} status
 * @param {import("./values.js").Json | null | undefined} json undefined for another type of content
 */
export function isSuccess({ method, target }, status, json) {
  const groups = FIELDS.get(KIND.exec(target)?.[1] ?? "");
  if (!groups || ["HEAD", "OPTIONS"].includes(method)) return json !== undefined || status === 204;
  if (status === 204) return RECEIVE.test(target); // no item has come

  const has = (/** @type {string} */ field) => json?.[field] !== undefined;
  return groups.split(" ").some((group) => group.split(",").every(has));
}
