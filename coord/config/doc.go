// Package config has configurations for applications. A program binds the values to a struct and follows their changes.
// Each change makes a new version, with its author and a comment, and can be rolled back.
//
//	type Shop struct {
//		Limit   int           `config:"limit,required"`
//		Timeout time.Duration `config:"timeout"`
//		DB      struct {
//			URL string `config:"url"` // the key db.url
//		} `config:"db"`
//	}
//
//	shop, err := config.Bind[Shop](ctx, client, "shop")
//	...
//	limit := shop.Get().Limit
//
// [Bind] reads and checks a configuration, and then follows it. [Set], [Update] and [Rollback]
// change it. [Get], [At], [History] and [Diff] read it. The same configurations are available with
// curl below /v1/config, and with the command coord config. See docs/guide/config.md for an
// introduction.
//
// # Guarantees
//
//   - A change or rollback is one transaction. Readers see all of it or nothing.
//   - [Value.Get] always returns one complete and valid version. If a newer version can't be decoded, or your
//     validation refuses it, the last valid one stays in use, and [Value.Err] describes the invalid one.
//   - A Value never goes back to an older version. It may skip versions that were replaced quickly, but reaches the
//     latest one as soon as a majority of the members can be reached.
//   - A Value stays usable while no member can be reached. [Value.AsOf] returns the time at which it was last known to
//     be up to date.
//   - A write through a *coord.Session takes effect once, even if connections fail. Through a *coord.Client, the error
//     may be coord.ErrOutcomeUnknown; the history shows then whether the write took effect.
//
// # Limitations
//
// Programs don't switch to a new version at the same time. If a program must not use an old value, it has to read the
// configuration with Get, or fence the write.
//
// A program that starts while there is no majority can't read its configuration, except from the file of [Fallback].
//
// Everyone who may read the nodes can read the values. Store secrets only with an access control list. Errors of this
// package contain keys, but never values.
package config
