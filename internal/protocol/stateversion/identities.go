package stateversion

// AccountIdentities lets sessions of different accounts have the same identity.
const AccountIdentities = 12
