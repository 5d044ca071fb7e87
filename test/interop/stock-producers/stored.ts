// Reads the producers' topics, and compares them with the sends. It reads with moldau's own client, because stock
// kafkajs is under test.
import { boundsOf } from '../../../clients/operations/requests/places.ts'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { allPartitions, topicsOf } from '../../../clients/operations/requests/topics.ts'
import { type Violation, violationsOf } from '../../../scripts/harness/ledger.ts'
import { eventually } from '../../harness/waiting.ts'
import { type Send, TOPICS } from './producers.ts'

/** For the name of each partition, the value at each offset. */
export type Partitions = Map<string, Map<number, string>>

export function nameOf({ topic, partition }: { topic: string; partition: number }): string {
  return `${topic}-${partition}`
}

/** Returns the committed records. */
export async function readStored(remote: Remote): Promise<Partitions> {
  const partitions = allPartitions(await topicsOf(remote, TOPICS))
  const bounds = await boundsOf(remote, partitions, 'read_uncommitted')
  // A commit resolves before its markers are written.
  const isStable = async (): Promise<boolean> => {
    const stable = await boundsOf(remote, partitions, 'read_committed')
    return stable.every(({ end }, index) => end >= bounds[index]!.end)
  }
  await eventually(isStable, Boolean, { what: 'all transactions to end', pauseMs: 20 })
  const stored: Partitions = new Map(partitions.map(each => [nameOf(each), new Map()]))
  const spans = bounds.map(({ topic, partition, end }) => ({ topic, partition, from: 0, to: end }))
  for await (const read of readSpans(remote, spans, { isolation: 'read_committed' })) {
    for (const { offset, value } of read.records) stored.get(nameOf(read))!.set(offset, String(value))
  }
  return stored
}

export interface Tally {
  /** The values of resolved sends that are not stored. */
  readonly lost: readonly string[]
  /** One line with the counts of all producers, and one for each producer with a lost, doubled or rejected record. */
  readonly lines: readonly string[]
}

export function tallyOf(sends: readonly Send[], stored: Partitions): Tally {
  const log = [...stored].flatMap(([name, records]) =>
    [...records].map(([offset, value]) => [`${name}@${offset}`, value] as const)
  )
  const acknowledged = sends.filter(isResolved).flatMap(each => each.records)
  const violations = violationsOf({ log, acknowledged }, 'lost', 'duplicated')
  const lines = [textOf(countsOf(sends, violations))]
  for (const [{ name }, own] of Map.groupBy(sends, each => each.kind)) {
    const counts = countsOf(own, violations)
    if (counts.lost + counts.doubled + counts.rejected > 0) lines.push(`  ${name}: ${textOf(counts)}`)
  }
  return { lost: violations.filter(each => each.kind === 'lost').map(each => each.value!), lines }
}

/** Checks the first copies in each partition, because added partitions move keys. A rejected send may be stored at any
 *  later time, and concurrent sends have no order. */
export function reorderedIn(sends: readonly Send[], stored: Partitions): string[] {
  const awaited = sends.filter(each => isResolved(each) && each.kind.lanes === undefined)
  const orders = new Map<string, { producer: string; sequence: number }>()
  for (const { key, value, sequence } of awaited.flatMap(each => each.records)) {
    if (key !== null) orders.set(value, { producer: key, sequence })
  }
  return [...stored].flatMap(([name, log]) =>
    violationsOf({ log, orderOf: value => orders.get(value) }, 'reordered').map(({ text }) => `${name}${text}`)
  )
}

/** The records that a group has skipped, and those that it has read although they are not stored. */
export function misreadIn(consumed: Partitions, stored: Partitions): string[] {
  return [...stored].flatMap(([name, log]) => {
    const violations = violationsOf({ log, consumed: consumed.get(name) ?? new Map() }, 'unread', 'misread')
    return violations.map(({ text }) => `${name}${text}`)
  })
}

/** All are numbers of records. */
type Counts = Readonly<Record<'sent' | 'lost' | 'doubled' | 'rejected', number>>

function countsOf(sends: readonly Send[], violations: readonly Violation<string>[]): Counts {
  const values = new Set(sends.flatMap(each => each.records).map(each => each.value))
  const own = violations.filter(each => values.has(each.value!))
  return {
    sent: values.size,
    lost: own.filter(each => each.kind === 'lost').length,
    doubled: own.filter(each => each.kind === 'duplicated').length,
    rejected: sends.filter(each => !isResolved(each)).flatMap(each => each.records).length
  }
}

function textOf({ sent, lost, doubled, rejected }: Counts): string {
  return `${sent} records sent, ${lost} lost, ${doubled} doubled, ${rejected} rejected`
}

function isResolved({ error }: Send): boolean {
  return error === null
}
