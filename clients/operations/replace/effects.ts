// Predicts which records a recovery leaves out, repeats or reorders. It names every range that may be affected, so it
// must agree with copy.ts, groups.ts and skips.ts.

import type { PartitionRange } from '../../../protocol/calls/replacement.ts'
import { RETENTION_LIMITS } from '../../../protocol/retention-forecast.ts'
import type { Offset } from '../../../protocol/types.ts'
import { plural } from '../quantities.ts'
import { type Offsets, possiblyMissed } from './positions.ts'
import type { Reader, Resumptions } from './readers.ts'
import { SKIP_WITHIN_MS } from './skips.ts'

export interface Effect {
  readonly kind: 'missing' | 'repeated' | 'reordered'
  /** Null if the topic itself is affected. */
  readonly group: string | null
  /** Null if no records can be named. */
  readonly records: Affected | null
  readonly reason: string
}

interface Affected {
  /** Whose offsets these are. A snapshot has the offsets of its original. */
  readonly of: 'recovered' | 'present'
  readonly partition: number
  readonly from: Offset
  /** Exclusive. Null for all later offsets. */
  readonly to: Offset | null
}

export interface Recovered {
  readonly source: 'deleted' | 'snapshot'
  /** Whether it is a snapshot of the present topic. */
  readonly isOfPresent: boolean
  readonly partitions: readonly PartitionRange[]
  readonly gaps: readonly PartitionRange[]
  readonly undecided?: readonly PartitionRange[]
  readonly expired: readonly PartitionRange[]
  readonly settings: Readonly<Record<string, string>>
  /** Whether a later snapshot has the topic as a compacted one. */
  readonly wasCompacted?: boolean | undefined
  /** By partition of the present topic: the first offset that `--drop-until` keeps. */
  readonly keptFrom: readonly Offset[]
}

export interface Situation {
  readonly recovered: Recovered
  /** Empty if no topic has the name. */
  readonly present: readonly PartitionRange[]
  readonly presentSettings: Readonly<Record<string, string>>
  /** From the first to the last record of the present topic that a compacted topic would refuse. */
  readonly keyless: readonly PartitionRange[]
  readonly readers: readonly Reader[]
  readonly resumptions: Resumptions
  readonly keepsOrder: boolean
}

const EXPIRED = 'expired; see --keep-expired'
const NOT_SAVED = 'deleted before a snapshot had them; transactions that were open there are left out too'

export const compacts = (settings: Situation['presentSettings']): boolean =>
  settings['cleanup.policy']?.includes('compact') === true

export function effectsOf(situation: Situation): Effect[] {
  const { recovered, readers } = situation
  const ofGroup = recovered.isOfPresent ? ofGroupAfterTrim : ofGroupAfterDeletion
  const effects = [
    ...ofRecords(situation),
    ...ofSettings(situation),
    ...ofProducers(situation),
    ...readers.flatMap(each => [...ofGroup(situation, each), ...ofQueue(situation, each)])
  ]
  return effects.filter(({ records }) => records?.to == null || records.from < records.to)
}

export function effectText({ kind, group, records, reason }: Effect): string {
  const subject = group === null ? kind : `${kind} for group ${group}`
  if (records === null) return `${subject}: ${reason}`
  const { of, partition, from, to } = records
  const offsets = to === null ? `offsets from ${from} on` : `${plural(to - from, 'offset')} from ${from} on`
  return `${subject}: partition ${partition} of the ${of} topic, ${offsets}: ${reason}`
}

const inRecovered = (range: Omit<Affected, 'of'>): Affected => ({ of: 'recovered', ...range })
const inPresent = (range: Omit<Affected, 'of'>): Affected => ({ of: 'present', ...range })

function effect(kind: Effect['kind'], records: Affected | null, reason: string, reader?: Reader): Effect {
  return { kind, group: reader?.group ?? null, records, reason }
}

export function expiredEffect(range: PartitionRange): Effect {
  return effect('missing', inRecovered(range), EXPIRED)
}

export const isExpiry = ({ reason }: Effect): boolean => reason === EXPIRED

function* ofRecords({ recovered, present, keyless }: Situation): Generator<Effect> {
  const { source, isOfPresent, partitions, keptFrom } = recovered
  for (const { partition, from: to } of partitions)
    yield effect('missing', inRecovered({ partition, from: 0, to }), 'deleted before this snapshot; see --at')
  yield* recovered.expired.map(expiredEffect)
  for (const each of recovered.gaps) yield effect('missing', inRecovered(each), NOT_SAVED)
  for (const { partition, from, to } of recovered.undecided ?? []) {
    const copiedFrom = isOfPresent ? Math.max(present[partition]!.from, keptFrom[partition] ?? 0) : to
    const aborted = inRecovered({ partition, from, to: Math.min(to, copiedFrom) })
    yield effect('missing', aborted, 'those of transactions that were open in the snapshot')
  }
  for (const { partition, to } of source === 'snapshot' && !isOfPresent ? partitions : [])
    yield effect('missing', inRecovered({ partition, from: to, to: null }), 'any that were written after the snapshot')
  for (const { partition, from: start } of present) {
    const from = isOfPresent ? (partitions[partition]?.to ?? 0) : 0
    const deletion = isOfPresent && keptFrom.length === 0 ? NOT_SAVED : 'deleted by retention or a trim'
    yield effect('missing', inPresent({ partition, from, to: start }), deletion)
    const dropped = { partition, from: Math.max(from, start), to: keptFrom[partition] ?? 0 }
    yield effect('missing', inPresent(dropped), 'left out by --drop-until')
  }
  for (const each of keyless)
    yield effect('missing', inPresent(each), 'those without a key do not fit a compacted topic')
  if (source === 'snapshot' && !isOfPresent && present.some(each => each.to > 0))
    yield effect(
      'repeated',
      null,
      'the present topic is appended as a whole, even if it was itself restored; see --drop-until'
    )
}

function* ofSettings({ recovered: { settings, wasCompacted }, presentSettings }: Situation): Generator<Effect> {
  const limitOf = (text = '-1'): number => (Number(text) < 0 ? Number.POSITIVE_INFINITY : Number(text))
  for (const key of RETENTION_LIMITS) {
    if (!(key in settings) || limitOf(presentSettings[key]) >= limitOf(settings[key])) continue
    yield effect('missing', null, `records that expire before they are copied, under ${key}=${presentSettings[key]}`)
  }
  if ((wasCompacted || compacts(presentSettings)) && 'cleanup.policy' in settings && !compacts(settings))
    yield effect(
      'missing',
      null,
      'records that compaction has removed from the present topic, and that no snapshot has'
    )
}

function* ofProducers({ recovered, present }: Situation): Generator<Effect> {
  if (present.length === 0 || recovered.isOfPresent) return
  yield effect('repeated', null, 'sends that were stored but not acknowledged at the deletion, and were retried')
  const { length } = recovered.partitions
  if (length === present.length) return
  const change = `the topic goes from ${present.length} to ${plural(length, 'partition')}`
  const clients = 'for other partitioners, for acks=0, and for the waiting sends of clients other than kafkajs'
  yield effect('reordered', null, `${change}; keys are divided as by kafkajs and Java, and can be misplaced ${clients}`)
}

function* ofGroupAfterDeletion(situation: Situation, reader: Reader): Generator<Effect> {
  const { recovered, present } = situation
  const isDividedAnew = recovered.partitions.length !== present.length
  const hasRead = (partition: number): boolean => (reader.present.get(partition)?.offset ?? 0) > 0 || reader.isRunning
  const behind = new Set<number>()
  for (const range of recovered.partitions) {
    const { partition, to } = range
    const from = reader.recovered.get(partition)?.offset
    if (from === undefined) yield withoutOffset(range, reader)
    if (from === undefined || from >= to) continue
    behind.add(partition)
    const unread = inRecovered({ partition, from, to })
    // A deleted topic keeps the last commit, after which a group continues as after any restart.
    if (recovered.source === 'snapshot')
      yield effect('repeated', unread, 'those that it has handled after the snapshot', reader)
    if (isDividedAnew ? present.some(each => hasRead(each.partition)) : hasRead(partition))
      yield effect('reordered', unread, 'it gets these after records of the present topic', reader)
  }
  const isAtEnd = present.every(each => (reader.present.get(each.partition)?.offset ?? 0) >= each.to)
  for (const { partition, from } of present) {
    const read = inPresent({ partition, from, to: reader.present.get(partition)?.offset ?? from })
    if (isDividedAnew ? behind.size > 0 : behind.has(partition)) yield* ofFinished(situation, reader, read)
    if (isDividedAnew && present.length > 1 && !isAtEnd)
      yield effect('repeated', read, 'those that follow an unread record in their new partition', reader)
  }
}

function* ofGroupAfterTrim(situation: Situation, reader: Reader): Generator<Effect> {
  const { recovered, present, readers } = situation
  for (const { partition, from: presentStart } of present) {
    const range = recovered.partitions[partition] ?? { partition, from: 0, to: 0 }
    const offset = reader.present.get(partition)?.offset
    if (!reader.recovered.has(partition))
      yield withoutOffset({ ...range, to: Math.min(presentStart, offset ?? presentStart) }, reader)
    const missed = missedBy(situation, reader, partition)
    if (missed === null || offset === undefined) continue
    const doubtful = inPresent({ partition, ...missed })
    yield effect(
      'reordered',
      doubtful,
      'it may have missed these, and gets them after later records; see --keep-order',
      reader
    )
    // The running consumer groups share one hold.
    const sharing = isHeld(reader) ? readers.filter(isHeld) : [reader]
    const to = Math.min(offset, Math.max(...sharing.map(each => missedBy(situation, each, partition)?.to ?? 0)))
    yield effect('repeated', { ...doubtful, to }, 'those that it has not missed', reader)
    yield* ofFinished(situation, reader, inPresent({ partition, from: to, to: offset }))
  }
}

const isHeld = ({ type, isRunning }: Reader): boolean => type !== 'share' && isRunning

function missedBy({ recovered, present, resumptions }: Situation, reader: Reader, partition: number): Offsets | null {
  const offset = reader.present.get(partition)?.offset ?? 0
  return possiblyMissed({
    certain: reader.recovered.get(partition)?.offset ?? offset,
    recoveredStart: recovered.partitions[partition]?.from ?? 0,
    presentStart: present[partition]!.from,
    resumed: resumptions.get(reader.group)?.get(partition) ?? offset
  })
}

function withoutOffset(range: PartitionRange, reader: Reader): Effect {
  const reason = "it has no offset there, and may not get them; see 'moldau group seek'"
  return effect('missing', inRecovered(range), reason, reader)
}

function* ofFinished({ keepsOrder, recovered }: Situation, reader: Reader, records: Affected): Generator<Effect> {
  if (keepsOrder || compacts(recovered.settings))
    yield effect('repeated', records, 'so that it ends with the last value of each key', reader)
  else if (isHeld(reader))
    yield effect('repeated', records, `only if the earlier records take it over ${SKIP_WITHIN_MS / 1000} s`, reader)
  else if (reader.type !== 'share') yield effect('repeated', records, 'unless its consumers are running', reader)
}

/** Only the start offset of a share group is taken along. */
function* ofQueue({ present }: Situation, reader: Reader): Generator<Effect> {
  for (const { partition, to } of present) {
    const { offset = to, lag } = reader.present.get(partition) ?? {}
    const finished = lag == null ? 0 : to - offset - lag
    if (finished <= 0) continue
    const reason = `${plural(finished, 'finished job')} after an unfinished one`
    yield effect('repeated', inPresent({ partition, from: offset, to }), reason, reader)
  }
}
