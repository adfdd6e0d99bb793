// The JSON of package lab.

export interface Event {
  n: number
  t: number
  type: string
  id?: string
  op?: string
  client?: string
  member?: string
  model?: string
  value?: string
  zxid?: string
  age?: number
  took?: number
  error?: string
  text?: string
  command?: string
  headers?: string[]
  by?: string[]
  role?: string
  link?: string
  process?: string
  clock?: number
  kind?: string
  to?: string
  sent?: number
  lost?: boolean
}

export type Guarantee = Record<'id' | 'name' | 'promise' | 'cost' | 'breach', string> & { also?: string }
export type Variant = Record<'id' | 'name' | 'level', string>

export interface Scenario extends Record<'id' | 'name' | 'question' | 'path' | 'choice' | 'look' | 'why' | 'remedy' | 'cost', string> {
  clients: number
  variants: Variant[]
  guarantees?: Guarantee[]
  focus?: string
}

export interface Run {
  id: string
  scenario: Scenario
  variant: Variant
  seed: number
  models: Guarantee[]
  members: Record<string, string>
  events: Event[]
}

/** Sends a change to the lab, and resolves once the page has its result. */
export type Send = (method: string, path: string, body: object) => Promise<void>
