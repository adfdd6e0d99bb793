// What the page exchanges with its member. The Go types are in api/spec and api/console/view.

type Content = import('preact').ComponentChildren
type Typing = { currentTarget: HTMLInputElement }
type Severity = 'warn' | 'bad'
type Bytes = Uint8Array<ArrayBuffer>

type Call = {
  method?: string
  url: string
  body?: string | Bytes
  if_match?: string
  if_none_match?: string
  authorization?: string
  unless?: string
}
/** A call, and the same as a line from cli.js and as Go, where these can do it in one step. */
type Command = Call & { title: string; coord?: string; go?: string; stdin?: boolean; stream?: boolean }
type Problem = { status: number; code: string; detail: string; hint?: string; path?: string; instance?: string; current?: { etag: string } }
/** zxid is that of the state which the answer shows. */
type Live<T> = { data?: T; problem?: Problem; zxid?: string }
type Answer<T> = Live<T> & { status: number; tag?: string }

type Page<T> = { rows: T[]; offset: number; total: number; hidden: number }
type Column<T> = { title: string; cell: (row: T) => Content; width?: number | string; class?: string }
type Hit = { screen: string; name: string; label: string }
type Pulse = { cluster: string; member: string; now: number; current: boolean; lab: boolean; admitted: boolean }

type Health = {
  status: 'healthy' | 'degraded' | 'no_quorum' | 'could_not_tell'
  leader?: string
  members: { name: string; up: boolean; learner?: boolean; version?: string }[]
  voters: number
  up: number
  needed: number
  meaning: string[]
  findings?: HealthFinding[]
}
type Member = { id: string; name: string; peer_addr: string; learner: boolean; self: boolean; leader: boolean; up: boolean; lag: number; rtt: string }
type HealthFinding = { kind: string; members?: string[]; check: string; severity: string; problem: string; steps: { advice: string; command?: string[] }[] }
type StandbyServer = { id: number; state: string; source?: string; zxid: string; fenced: boolean }
type Standby = { state: string; problem?: string; zxid: string; time: string; behind: number; digest: string; needed: number; servers: StandbyServer[] }
type Status = {
  standby?: Standby
  cluster: string
  name: string
  role: string
  leader: string
  term: number
  boot: number
  uptime: string
  members: Member[]
  applied: number
  state_level: number
  memory_used: number
  memory_limit: number
  log_bytes: number
  checkpoint_bytes: number
  free_bytes: number
  pending: number
  sessions: number
  leases: number
  leader_changes: number
  reports: Record<string, { age: number; behind: number; free: number }>
}
type Sample = { uptime: number; applied: number; pending: number; sessions: number; leases: number; memory_used: number }
type Account = { name: string; rate: number; limits: Record<string, { text: string; near: boolean }> }
type Wait = { owner: string; lock: string }
type Concern = { name: string; kind: string; held?: string; cycle?: Wait[]; count?: number; since?: string; detail?: string; token?: string }
type Concerns = { rows: Concern[]; more: number; total: number; partial: boolean }
type Attention = Record<string, Concerns>

type Stat = {
  etag: string
  czxid: string
  mzxid: string
  ctime: string
  mtime: string
  version: number
  ephemeral_owner: string | null
  data_length: number
  num_children: number
  kind: string
  ttl?: string
}
type TreeNode = { path: string; data?: string | null; data_base64?: string; stat: Stat }
type Child = { name: string; children?: number; ephemeral?: boolean; mzxid?: string }
type Change = { zxid: string; time?: string; type: string; path: string; data?: string; omitted?: boolean }
type NodeValue = { data?: string | null; data_base64?: string; mzxid?: string; acl?: { scheme: string; id?: string; perms: string }[] }
type NodeHistory = {
  changes: { zxid: string; time: string; type: 'created' | 'changed' | 'deleted' | 'acl_changed' | 'history_cleared'; caller?: string; old?: NodeValue }[]
  next?: string
  oldest: { time: string; reason: string }
}
type Extent = { path: string; nodes: number; requests: number; time: string; before: string; highest: string; others: boolean }
type Deletion = Extent & { caller: string; session?: string; zxid: string; wider?: Extent[] }
type NodeChange = { verb: 'create' | 'change' | 'delete'; path: string; details?: string[]; cut?: boolean; from?: NodeValue; to?: NodeValue }
type Upload = {
  tag: string
  counts: Record<string, number>
  changes: NodeChange[]
  notes?: string[]
  extra: number
  steps: number
}
type Identity = { scheme: string; id: string }
type Grant = Identity & { perms: string }
type Place = { path: string; perms: string; prefix?: boolean }
type Rights = { rules: boolean; administrator: boolean; perms: string; denied_by_acl: string; children_denied: Record<string, boolean> }

type Party = { owner: string; token: string; session?: string; since: string; until?: string; ended?: string; by?: string; orderly?: boolean }
type Contest = {
  name: string
  mode?: string
  slots?: number
  holders: Page<Party>
  waiters: Page<Party>
  history?: Party[]
  delayed?: Party & { until: string }
  kept_after?: string
}
type Election = Contest & { value?: string; resigning?: boolean; successor?: string; namesakes: string[] }
type Session = {
  id: string
  name: string
  identity: string
  account?: string
  lease: boolean
  ttl: string
  opened: string
  ephemerals: number
  metadata?: string | null
}
type Service = { name: string; passing: number; warning: number; critical: number; tags: string[] }
type Instance = {
  id: string
  address: string
  port: number
  tags: string[]
  meta: Record<string, string>
  status: string
  reason?: string
  since: string
  session?: string
}
type Queue = {
  queue: string
  length: number
  received: number
  delayed?: number
  failed?: number
  oldest?: string
  received_since?: string
  max_items: number
  max_attempts: number
  retry_delay: string
  partial: boolean
}
type FailedItem = { id: string; data: string; priority: number; pushed: string; since?: string; attempts?: number; reason?: string }
/** taken and due are in Unix milliseconds, or 0. */
type Item = FailedItem & { taken?: number; token?: string; session?: string; consumer?: string; due?: number }
type JobRecord = { owner: string; token: string; status: string; failed: boolean; began: string; ended: string }
type Job = { once: string; state: string; run?: Party & { overdue?: boolean }; last?: JobRecord; concerns?: Concern[] }
type Version = { app: string; version: number; author: string; comment: string; rolled_back_to?: number; time?: string }
type KeyVersion = Version & { value: string | null; zxid: string; deleted: number }
type Config = Version & { values: Record<string, string>; left_out?: string[]; etag?: string; may_write: boolean; may_add: boolean; may_delete: boolean }
type Difference = { key: string; from: string | null; to: string | null }
