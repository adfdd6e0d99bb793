// The response to a request that waits in line: signs of progress, and then the result.

export const PREFERENCE = "coord-progress";

/**
 * @param {{ inLine?: boolean }} request @param {import("node:http").IncomingHttpHeaders} headers
 */
export const hasEvents = ({ inLine }, headers) =>
  Boolean(inLine && headers["content-type"]?.startsWith("application/x-ndjson"));

/** No other line is kept, because a wait may last for years. @param {Buffer[]} chunks */
export function lastLine(chunks) {
  const lines = Buffer.concat(chunks);
  return lines.subarray(lines.lastIndexOf("\n", -2) + 1);
}

/**
 * Returns the status and the body of an ordinary response, or null if a proxy has ended the stream.
 * @param {Buffer} line @returns {[number, import("./values.js").Json] | null}
 */
export function resultOf(line) {
  try {
    const last = JSON.parse(`${line}`);
    if (["acquired", "elected"].includes(last.event)) return [201, last];
    return last.event === "failed" ? [last.problem.status, last.problem] : null;
  } catch {
    return null;
  }
}
