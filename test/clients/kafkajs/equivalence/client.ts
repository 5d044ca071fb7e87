// One of the two libraries that are compared, and a form of its events that is the same in every run.
import type stock from 'kafkajs'

export interface Client {
  readonly library: Pick<typeof stock, 'CompressionTypes' | 'Partitioners'>
  readonly kafka: stock.Kafka
  /** Prepares and inspects topics and groups. Both clients use that of stock kafkajs. */
  readonly admin: stock.Admin
}

export type Event = stock.InstrumentationEvent<Record<string, unknown> | null>

/** Only the types of these fields are compared. */
const VARYING = new Set([
  'apiVersion',
  'correlationId',
  'createdAt',
  'duration',
  'groupId',
  'id',
  'leaderId',
  'memberId',
  'pendingDuration',
  'sentAt',
  'size',
  'timestamp'
])

let names = 0
export const newName = (): string => `equivalence-${names++}`

function withoutVarying<T extends object>(fields: T): T {
  const entries = Object.entries(fields).map(([name, value]) => [name, VARYING.has(name) ? typeof value : value])
  return Object.fromEntries(entries)
}

export function onEvents(emitter: stock.Producer | stock.Consumer, listener: (event: Event) => void): void {
  const on = emitter.on as (type: string, listener: (event: Event) => void) => void
  for (const type of Object.values(emitter.events)) {
    on(type, event => listener({ ...withoutVarying(event), payload: event.payload && withoutVarying(event.payload) }))
  }
}
