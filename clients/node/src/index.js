export { Client } from "./client.js";
export { CoordError, GrantLostError, OutcomeUnknownError } from "./errors.js";
