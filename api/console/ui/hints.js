// What a user of the console can do about an error. The API's own hints name routes and headers.

const later = 'Try again in a moment.'
const unknown = 'Look whether the change has taken effect before you try again.'

/** @type {Record<string, string>} */
export const hints = {
  outcome_unknown: unknown,
  timeout: later,
  overloaded: later,
  no_leader: later,
  starting: later,
  draining: later,
  rate_limited: `${later} The screen Accounts shows your limits.`,
  no_quorum: 'The screen Cluster shows which members are missing.',
  quota_exceeded: 'Make room, or have the limit raised.',
  children_of_ephemeral: 'Create the node elsewhere.',
  internal: 'Look for this request in the member’s log, and report it.',
}
