// Package treefile writes a subtree as YAML or JSON, reads such a file, and computes and applies
// the difference between a file and a subtree. docs/operate/export.md describes the format.
//
// The package does no I/O of its own. A [Source] reads the subtree, in a member or over a
// connection, and the caller sends the transactions. So coord import and the console share this
// code. Package undo builds its own transactions from [Change], [Cost] and [Step].
//
// # The data
//
// A file maps paths to nodes. The paths are relative to the top of the subtree, which is ".".
//
//   - A [Node] is a node of the cluster with its settings, such as its ACL and quota. A Source
//     returns them in pages, parents before children.
//   - A [File] is a parsed file. Each of its entries records which fields are absent, because
//     [Merge] keeps their present values, while [Prune] resets them.
//   - A [Plan] is the difference between a File and a subtree: a Change for each node that differs,
//     and notes and warnings for the user.
//   - A Step is one transaction of a plan.
//
// # From export to import
//
//  1. The member makes a Source of one state ([FromView]), or of an older one (package versions).
//     [ForRestore], [Source.WithPrefixQuotas] and [Source.WithoutZooKeeper] add or remove fields.
//  2. [Check] walks the subtree once, so that a refusal comes before the response begins. [Write]
//     then writes the file, with constant memory.
//  3. [Parse] reads the file, or an export of Consul or etcd, into a File.
//  4. [File.Plan] adds the parents that the file leaves out, checks the cluster's limits, and
//     compares the entries with the present subtree. [Plan.ComparePrefixes] adds the quotas of
//     prefixes.
//  5. [Plan.CheckRecipes] reports a plan that would bypass a recipe.
//  6. [Plan.Steps] divides the changes into transactions, and [Step.Apply] executes one. An import
//     is atomic only if it fits into one transaction.
//
// The callers put these steps together: see api/export.go and internal/cli/nodecmd/import.go.
//
// # Invariants
//
//   - A file has nothing that changes by itself, such as zxids, times or ephemeral nodes, so equal
//     subtrees give equal files. ForRestore is the exception. Write has its own encoder, because
//     the style of the YAML library may change.
//   - A file is complete or isn't written (exported). Importing one with a gap could delete nodes,
//     or shut out their owners. For the same reason, File.Plan refuses to prune with a partial
//     export of etcd.
//   - Parse takes data as it is written, so YAML's types don't change values such as 010 or no.
//   - Parse refuses unknown fields, also in the command of the last release. An export must
//     therefore have a new field only on request, as it has zookeeper and prefix_quotas.
//   - A small file must not take unlimited memory. So parser.resolve limits what aliases add, and
//     byPath the number of implied parents.
//   - A step fails with [ErrConflict] if another client has changed the data or ACL that it
//     replaces, or has created or deleted one of its nodes. Otherwise an import would overwrite
//     changes that its plan hasn't shown. Quotas and sequence numbers have no version to check.
//   - The order of the operations keeps each of them valid. Nodes are first deleted, children
//     before parents, and then created or changed, parents before children. A quota that rises is
//     set before the nodes, and one that falls after them, because the subtree may exceed it.
//   - The data and the ACL of a node change in the same step, so new data is never readable under
//     the node's old ACL.
//   - A plan changes no ephemeral node and deletes no node above one, because such a node belongs
//     to a session. It never lowers a sequence number, because numbers would then repeat.
//   - An import may create a whole recipe, but may change only the ACLs and quotas of one that
//     exists, unless the user forces the import. An older copy of its nodes could lower a token, or
//     bring back acknowledged items. [IsRecipe] tells recipes from plain data; see "How members
//     recognise recipes" in docs/internals/architecture.md.
//
// A new field of a node needs a place in Node, entry, fieldsOf and parser.field, and each Source
// must fill it in. Plan.create and entry.applied copy it, and Change compares it, shows it, and
// turns it into operations.
//
// # The files
//
// Export:
//
//	treefile.go  Node, Source and relative paths
//	state.go     the Source of a member's state; view.go reads it from a view
//	restore.go   the sequence numbers and delays that a restore needs
//	write.go     the encoders for YAML and JSON
//
// Reading a file:
//
//	parse.go     coord's own format
//	foreign.go   the exports of Consul and etcd
//	values.go    a file as the values of a configuration
//
// Import:
//
//	plan.go        the comparison
//	change.go      the difference for one node, and its description
//	difference.go  previews of values, and the difference between two texts
//	prefixes.go    the quotas of prefixes, from export to plan
//	recipes.go     the check that a plan bypasses no recipe
//	recognise.go   which nodes belong to a recipe
//	apply.go       operations, their cost, and their division into transactions
package treefile
