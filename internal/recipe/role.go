package recipe

import "context"

// Role says what a write does for its recipe, so that a Conn needn't infer it from the operations.
// Set it in the call of Do, because the other writes of a recipe must not inherit it.
type Role uint8

// The roles. While an account's rate refuses its writes, the Go client lets one that finishes
// overtake those that acquire.
const (
	KeepsPlace Role = iota // any other write; always safe
	Acquires               // asks for a grant, or for a place in its line
	Finishes               // takes a further step with one of those, or ends or deletes anything
)

type (
	roleKey   struct{}
	wantedKey struct{}
)

// Acquiring returns ctx for a write with the role Acquires.
func Acquiring(ctx context.Context) context.Context {
	return context.WithValue(ctx, roleKey{}, Acquires)
}

// Finishing returns ctx for a write with the role Finishes.
func Finishing(ctx context.Context) context.Context {
	return context.WithValue(ctx, roleKey{}, Finishes)
}

// RoleOf returns the role of the write that has this context.
func RoleOf(ctx context.Context) Role {
	role, _ := ctx.Value(roleKey{}).(Role)
	return role
}

// WantedUntil returns ctx for an acquisition whose outcome must be known. Once wanted has ended, a
// Conn may give it up if it has certainly had no effect.
func WantedUntil(ctx, wanted context.Context) context.Context {
	return context.WithValue(ctx, wantedKey{}, wanted)
}

// Wanted returns the second argument of WantedUntil, or nil.
func Wanted(ctx context.Context) context.Context {
	wanted, _ := ctx.Value(wantedKey{}).(context.Context)
	return wanted
}
