package spec

import (
	"crypto/rand"
	"encoding/base64"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// Right is what a caller needs for a route. Only Administrator applies to a cluster without rules.
type Right uint8

// The rights.
const (
	ByRules              Right = iota // the state machine checks each node that the request reads or writes
	Public                            // nothing
	SignedIn                          // any account or client certificate
	AdministratorIfRules              // for routes that were open before there were administrators
	Administrator
)

// Doc returns who has the right, as a sentence; "" for ByRules, the usual case.
func (r Right) Doc() string {
	return [...]string{
		Public:               "Rules don't apply to this route.",
		SignedIn:             "If there are rules, this needs an account or a client certificate.",
		AdministratorIfRules: "If there are rules, only administrators may do this.",
		Administrator:        "Only administrators may do this.",
	}[r]
}

// administering is for changes of the cluster itself.
var administering = Headers{Request: []string{"inSession", "sessionSecret", "idempotencyKey"}, Answer: writeAnswer}

// The routes of accounts and rules.
var (
	ListAccounts = newRoute[None, Accounts](Info{
		Method: "GET", Path: "/v1/accounts", ID: "listAccounts", Needs: Administrator, Headers: Reading,
		Summary: "List the accounts", Answer: "All accounts, by name.",
	})
	ReadAccount = newRoute[AccountName, Account](Info{
		Method: "GET", Path: "/v1/accounts/{id}", ID: "readAccount", Needs: Administrator, Headers: Reading,
		Summary: "Show an account", Answer: "The account, without the secrets of its tokens.",
	})
	PutAccount = newRoute[AccountSettings, Account](Info{
		Method: "PUT", Path: "/v1/accounts/{id}", ID: "putAccount", Needs: Administrator, Headers: administering,
		Summary: "Create an account, or set its rate", Detail: "A new account has no tokens and no permissions. An existing one keeps the limits that the request leaves out.", Answer: "The account.",
	})
	LimitAccount = newRoute[AccountLimits, Account](Info{
		Method: "PATCH", Path: "/v1/accounts/{id}", ID: "limitAccount", Needs: Administrator, Headers: administering,
		Summary: "Change the limits of an account", Detail: "The limits that the request leaves out stay.", Answer: "The account.",
	})
	DeleteAccount = newRoute[AccountName, DeletedName](Info{
		Method: "DELETE", Path: "/v1/accounts/{id}", ID: "deleteAccount", Needs: Administrator, Headers: administering,
		Summary: "Remove an account with its tokens and its entries in rules",
		Detail:  "Its connections end within a second, and its sessions expire.", Answer: "The account is removed.",
	})
	PutToken = newRoute[TokenSettings, IssuedToken](Info{
		Method: "PUT", Path: "/v1/accounts/{id}/tokens/{name}", ID: "putToken", Needs: Administrator,
		Headers: Headers{administering.Request, writeAnswer, true}, ManualKey: true, OptionalBody: true,
		Summary: "Give an account another token",
		Detail:  "Only a hash of the token is stored. To repeat the request safely, or to change the expiry, send the token yourself.",
		Status:  201, Answer: "The token. No other response has it.",
	})
	DeleteToken = newRoute[TokenName, DeletedName](Info{
		Method: "DELETE", Path: "/v1/accounts/{id}/tokens/{name}", ID: "deleteToken", Needs: Administrator, Headers: administering,
		Summary: "Remove a token", Detail: "Its connections end within a second.", Answer: "The token is removed.",
	})
	ListRules = newRoute[None, Rules](Info{
		Method: "GET", Path: "/v1/rules", ID: "listRules", Needs: Administrator, Headers: Reading,
		Summary: "List the rules", Answer: "All rules, by path.",
	})
	ReadRule = newRoute[RuleQuery, Rights](Info{
		Method: "GET", Path: "/v1/rules/{path}", ID: "readRule", Needs: Administrator, Headers: Reading,
		Summary: "Show the rule that applies to a path, and what an identity may do there", Answer: "The rule and the permissions.",
	})
	PutRule = newRoute[RuleSettings, Rule](Info{
		Method: "PUT", Path: "/v1/rules/{path}", ID: "putRule", Needs: Administrator, Headers: administering,
		Summary: "Set who may do what at a path and below it",
		Detail: "Only the nearest rule at or above a path counts. The first rule must be that of `/`, and must grant `a` to a " +
			"certificate or to an account with a valid token. From then on, callers may only do what a rule grants.",
		Answer: "The rule.",
	})
	DeleteRule = newRoute[NodePath, DeletedName](Info{
		Method: "DELETE", Path: "/v1/rules/{path}", ID: "deleteRule", Needs: Administrator, Headers: administering,
		Summary: "Remove a rule", Detail: "The rule of `/` can only be removed last. That opens the cluster to everybody.",
		Answer: "The rule is removed.",
	})
	DeletePrefixRule = newRoute[NodePath, DeletedName](Info{
		Method: "DELETE", Path: "/v1/rules/{path}", Switch: "prefix", Needs: Administrator, Headers: administering,
		Summary: "Remove the rule of a prefix",
	})
)

// TokenForm describes tokens, for messages.
const TokenForm = "coord- and 43 characters of base64url"

const tokenPrefix = "coord-"

// NewToken returns a random token.
func NewToken() string {
	var secret [32]byte
	rand.Read(secret[:])
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(secret[:])
}

// IsToken reports whether s has the form of a token.
func IsToken(s string) bool {
	const base64url = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	secret, ok := strings.CutPrefix(s, tokenPrefix)
	return ok && len(secret) == 43 && strings.Trim(secret, base64url) == ""
}

// ResemblesToken reports whether a text has something like a token in it, even one that lacks some characters. That is a secret too.
func ResemblesToken(text string) bool {
	for _, word := range tokenPattern().FindAllString(text, -1) {
		if len(word) >= len(tokenPrefix)+32 && word != strings.ToLower(word) { // long names of hosts and services have no capitals
			return true
		}
	}
	return false
}

// HideTokens returns a text without the tokens in it, even incomplete ones, for messages that repeat what a user has written.
func HideTokens(text string) string {
	return tokenPattern().ReplaceAllStringFunc(text, func(word string) string {
		if (IsToken(word) || ResemblesToken(word)) && !backupTime().MatchString(word) {
			return tokenPrefix + "xxx"
		}
		return word
	})
}

var (
	tokenPattern = lazy.Regexp(tokenPrefix + `[\w-]+`)
	// backupTime is in the name of a scheduled backup. That name begins like a token if its member is called coord-0.
	backupTime = lazy.Regexp(`-\d{8}T\d{6}Z-`)
)

// AccountName names an account.
type AccountName struct {
	Account string `json:"account" path:"id" required:"true" doc:"name of the account: up to 64 lower-case letters, digits and .-_@"`
}

// AccountSettings has the parameters of PutAccount.
type AccountSettings struct {
	AccountName
	Rate *int64 `json:"rate" min:"0" max:"10000000" doc:"writes a second at each member; 0 for no limit"`
}

// AccountLimits has the parameters of LimitAccount.
type AccountLimits struct {
	AccountName
	Rate        *int64 `json:"rate" min:"0" max:"10000000" doc:"writes a second at each member; 0 for no limit"`
	Sessions    *int64 `json:"sessions" min:"0" max:"1000000000" doc:"sessions and leases in the cluster; 0 for no limit"`
	Results     *int64 `json:"results" min:"0" max:"1099511627776" doc:"bytes of the responses that are stored for retries; 0 for no limit"`
	Connections *int64 `json:"connections" min:"0" max:"1000000000" doc:"lasting connections, streams and waiting requests at each member; 0 for no limit"`
	ByteRate    *int64 `json:"byte_rate" min:"0" max:"1099511627776" doc:"bytes a second in writes above 16 KiB at each member; 0 for no limit"`
}

// TokenName names a token of an account.
type TokenName struct {
	AccountName
	Name string `json:"name" path:"name" required:"true" doc:"name of the token, with the same characters"`
}

// TokenSettings has the parameters of PutToken.
type TokenSettings struct {
	TokenName
	TTL   time.Duration `json:"ttl" doc:"time until the token expires (default: never)"`
	Token string        `json:"token" in:"body" doc:"the token: coord- and 32 random bytes as base64url without padding (default: a new one)"`
}

// Check reports a token that has the wrong form.
func (t *TokenSettings) Check(fault func(name, reason string)) {
	if t.Token != "" && !IsToken(t.Token) {
		fault("token", "must be "+TokenForm)
	}
}

// Accounts has all accounts.
type Accounts struct {
	Accounts []Account `json:"accounts"`
}

// Account is an identity that callers prove with a token.
type Account struct {
	Name          string             `json:"name"`
	Administrator bool               `json:"administrator" doc:"the rule of / makes it one"`
	Rate          int                `json:"rate" doc:"writes a second at each member; 0 for no limit"`
	Tokens        []AccountToken     `json:"tokens"`
	Limits        *limits.AccountUse `json:"limits,omitempty" doc:"its other limits, and its use of them"`
}

// AccountToken describes a token.
type AccountToken struct {
	Name    string  `json:"name"`
	Expires op.Time `json:"expires,omitempty"`
}

// IssuedToken is a new token.
type IssuedToken struct {
	Account string `json:"account"`
	AccountToken
	Token string `json:"token" doc:"the secret, for Authorization: Bearer"`
}

// RuleSettings has the parameters of PutRule.
type RuleSettings struct {
	NodePath
	ACL    ACL  `json:"acl" in:"body" required:"true" doc:"who may do what; c and d are the permissions to create and delete a node itself"`
	Prefix bool `json:"prefix" doc:"cover all recipes whose paths begin with this one, such as /queues/shop-; it must end in a hyphen"`
}

// RuleQuery has the parameters of ReadRule.
type RuleQuery struct {
	NodePath
	For string `json:"for" doc:"an account, or SCHEME:ID such as ip:10.0.0.5 (default: anyone)"`
}

// ParseIdentity reads the name of an account, "anyone", or SCHEME:ID.
func ParseIdentity(s string) op.Identity {
	scheme, id, ok := strings.Cut(strings.TrimSpace(s), ":")
	scheme = strings.ToLower(scheme)
	switch {
	case ok:
		return op.Identity{Scheme: scheme, ID: id}
	case scheme == "anyone":
		return op.Identity{Scheme: "world", ID: "anyone"}
	}
	return op.Identity{Scheme: "user", ID: scheme}
}

// Rules has all rules.
type Rules struct {
	Rules []Rule `json:"rules"`
}

// Rule says who may do what at a path and below it.
type Rule struct {
	Path   string `json:"path"`
	ACL    ACL    `json:"acl"`
	Prefix bool   `json:"prefix,omitempty" doc:"the rule covers all recipes whose paths begin with its path"`
}

// Rights is what an identity may do at a path.
type Rights struct {
	Path          string `json:"path"`
	Rule          *Rule  `json:"rule,omitempty" doc:"the nearest rule at or above the path; absent if there are no rules"`
	Administrator bool   `json:"administrator" doc:"the identity may do everything everywhere"`
	Super         bool   `json:"super,omitempty" doc:"it is an administrator by the option super of the member that responds"`
	Perms         string `json:"perms" doc:"what the rules allow, as letters of cdrwa"`
	DeniedByACL   string `json:"denied_by_acl,omitempty" doc:"those of the letters rwa that the existing node's own ACL takes away"`
}
