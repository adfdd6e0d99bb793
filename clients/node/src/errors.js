// The errors, and what the retries must know about them.

export class CoordError extends Error {
  /** @param {string} code @param {string} detail */
  constructor(code, detail, hint = "") {
    super(`${code}: ${detail}`);
    this.name = "CoordError"; // a bundler may rename the classes
    this.code = code;
    this.hint = hint;
  }
}

export class OutcomeUnknownError extends CoordError {
  name = "OutcomeUnknownError";
}

export class GrantLostError extends CoordError {
  name = "GrantLostError";
}

/** Errors after which another member, or a later attempt, may succeed. @type {WeakSet<Error>} */
export const temporary = new WeakSet();

/**
 * The problem documents. Only those of a member have a code.
 * @type {WeakMap<Error, { outcome: string, operation?: string, code?: string, limit?: number }>}
 */
export const problems = new WeakMap();

/** Tells a member's error from one of a proxy or the library. @param {Error} error */
export const fromMember = (error) => Boolean(problems.get(error)?.code);

/** Unlike its rate, a limit of the account may refuse for long. @param {unknown} error */
export const atLimit = (error) =>
  error instanceof CoordError && error.code === "rate_limited" && !!problems.get(error)?.limit;

/** @param {string} detail */
export function unreachable(detail, sent = false) {
  const hint = "Check COORD_ENDPOINTS, and for TLS COORD_CACERT, with `coord status`.";
  const error = new CoordError("unreachable", detail, hint);
  temporary.add(error);
  problems.set(error, { outcome: sent ? "unknown" : "refused" });
  return error;
}

export const closed = () => new CoordError("closed", "the client is closed", "Create a new one.");

/** Returns a caught error if it is coord's, and throws any other. @param {unknown} error */
export function ours(error) {
  if (error instanceof CoordError) return error;
  throw error;
}

/** Returns a handler that turns the errors with these codes into null. @param {string[]} codes */
export function ignoring(...codes) {
  return (/** @type {unknown} */ error) => {
    if (codes.includes(ours(error).code)) return null;
    throw error;
  };
}

/**
 * Whether a block has ended with an error that is more than an echo of its signal. This guess only
 * decides what the caller sees, and never whether work counts.
 * @param {Error} loss
 */
export function hasOwnCause({ cause }) {
  if (cause instanceof CoordError) return cause.code !== "closed";
  return Boolean(cause) && !/^(Abort|Cancel|Cancell?ed)Error$/.test(String(Object(cause).name));
}
