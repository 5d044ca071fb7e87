// What a node has read of one history of the registry's topic: the state, and who has written it.
import type { LogRecord } from '../../../../protocol/records/records.ts'
import type { Offset, Uuid } from '../../../../protocol/types.ts'
import { isSameSchema, RedpandaOrder } from './foreign-records.ts'
import type { Parser } from './parser.ts'
import { type Change, type Entry, entryOf, keyOf, type Stored, storedIn, type Version, writerOf } from './records.ts'
import { RegistryState } from './state.ts'
import { contextOf } from './subjects.ts'

const FOREIGN_WRITER = { writes: 3, apartMs: 250, withinMs: 15_000 }

/** A record that is not in the state. docs/reference/schema-registry.md explains the reasons. */
export interface Skipped extends Pick<Stored, 'subject' | 'id'> {
  readonly offset: Offset
  readonly reason: 'unreadable' | 'superseded' | 'id-taken' | 'id-given-again'
}

const removalOf = ({ subject, version }: Pick<Version, 'subject' | 'version'>): Change => ({
  kind: 'remove-version',
  subject,
  version
})
const idOf = ({ subject, id }: Pick<Version, 'subject' | 'id'>): string => `${contextOf(subject)} ${id}`

export class Reading {
  /** Null while the topic does not exist. */
  readonly topicId: Uuid | null
  readonly state = new RegistryState()
  /** The state has the records below this offset. */
  offset: Offset = 0
  /** False until the end of the topic was reached once. Before, an id may have a text that was deleted long ago. */
  hasCaughtUp = false
  /** The leader epoch of the last batch. */
  epoch = -1
  /** The writer of the record at an offset at which this node tries to append. */
  watched: { readonly offset: Offset; writer: string | null } | null = null
  /** Counts the changes that can take a schema from a subject: deletions, and configs because of their aliases. */
  removals = 0
  #hasOwnRecords = false
  /** The last times at which another program has written after moldau. */
  #foreignWritesMs: readonly number[] = []
  /** By moldau's key: the other spellings of that key in the topic. Compaction does not see that they are the same. */
  readonly #spellings = new Map<string, Set<string>>()
  readonly #order = new RedpandaOrder()
  /** The ids that only records of Redpanda at a raised offset have given. Such a record may have lost a race. */
  readonly #doubtfulIds = new Set<string>()
  /** By moldau's key: the versions that were skipped because of another record. */
  readonly #losers = new Map<string, Pick<Version, 'subject' | 'version' | 'id'> & Pick<Skipped, 'reason'>>()

  constructor(topicId: Uuid | null) {
    this.topicId = topicId
  }

  /** May throw FormatMissing, and is then called again with the same record. */
  apply(record: LogRecord, parser: Parser): readonly Skipped[] {
    const writer = writerOf(record)
    if (this.watched?.offset === record.offset) this.watched.writer = writer
    if (writer !== null) this.#hasOwnRecords = true
    else if (this.#hasOwnRecords) this.#noteForeignWrite(record.timestamp)
    const { change, subject, id, seq } = storedIn(record)
    const { offset } = record
    // Records of other topics may name this id, whatever becomes of its schema here.
    if (id !== undefined) this.state.apply({ kind: 'highest-id', context: contextOf(subject ?? ''), id })
    if (change === null) return []
    if (change === 'unreadable') return [{ offset, reason: change, subject, id }]
    if (writer === null || record.value === null) this.#noteSpelling(keyOf(change), record)
    if (seq !== undefined && !this.#order.counts(record, seq)) {
      const reason = 'superseded'
      return [change.kind === 'version' ? this.#lose(change.version, offset, reason) : { offset, reason, subject }]
    }
    let skipped: readonly Skipped[] = []
    if (change.kind === 'version') skipped = this.#put(change.version, record, seq, parser)
    else this.state.apply(change)
    if (seq !== undefined) this.#order.note(record, seq)
    if (change.kind === 'remove-version' && writer !== null) this.#losers.delete(keyOf(change))
    if (change.kind === 'version' ? change.version.deleted : change.kind !== 'mode') this.removals++
    return skipped
  }

  #put(given: Version, record: LogRecord, seq: number | undefined, parser: Parser): readonly Skipped[] {
    const { state } = this
    const holders = state.withId(contextOf(given.subject), given.id)
    const [holder] = holders
    let version = given
    let replaced: readonly Version[] = []
    if (holder !== undefined && holder.schema !== given.schema) {
      if (isSameSchema(holder, given, state, parser) || this.#isDeletion(given)) {
        const { schemaType, schema, references, isOwnPrint } = holder
        version = { ...given, schemaType, schema, references, isOwnPrint }
      } else if (this.#hasIgnored(record, seq, holder)) replaced = [...holders]
      else return [this.#lose(given, record.offset, 'id-taken')]
    }
    for (const each of replaced) state.apply(removalOf(each))
    this.removals += replaced.length
    if (seq === undefined || seq >= record.offset) this.#doubtfulIds.delete(idOf(given))
    else if (holder === undefined) this.#doubtfulIds.add(idOf(given))
    state.apply({ kind: 'version', version })
    return replaced.map(each => this.#lose(each, record.offset, 'id-given-again'))
  }

  #isDeletion({ subject, version, id, deleted }: Version): boolean {
    return deleted && this.state.version(subject, version)?.id === id
  }

  /**
   * Decides between two records that give one id to different schemas. The earlier one, `holder`, keeps the id, unless
   * the writer of the later `record` has ignored it: that writer's clients use the id for the later schema.
   *
   * Example: offset 20 gives id 7 to schema A, and offset 25 gives it to schema B.
   * - moldau wrote B, and another registry wrote A. B wins. moldau gives out no id that it knows, so it had skipped A.
   *   Release 0.3.0 skips every record whose `seq` is below its offset, and compaction can remove the reason for a skip.
   * - Redpanda wrote both, and A has `seq` 19. B wins. A was meant for offset 19 and has lost a race, after which
   *   Redpanda uses the id again.
   * - In all other cases A wins.
   */
  #hasIgnored(record: LogRecord, seq: number | undefined, holder: Version): boolean {
    if (writerOf(record) !== null) return !holder.isOwnPrint
    return seq !== undefined && this.#doubtfulIds.has(idOf(holder))
  }

  #lose({ subject, version, id }: Version, offset: Offset, reason: Skipped['reason']): Skipped {
    this.#losers.set(keyOf(removalOf({ subject, version })), { subject, version, id, reason })
    return { offset, reason, subject, id }
  }

  /** A permanent deletion also removes the skipped versions that could count once compaction has dropped their rival. */
  #withLosers(changes: readonly Change[]): readonly Change[] {
    const { state } = this
    const first = changes.findIndex(each => each.kind === 'remove-version')
    if (first < 0 || changes[0]?.kind !== 'highest-id') return changes
    const removed = changes.flatMap(
      each => (each.kind === 'remove-version' && state.version(each.subject, each.version)) || []
    )
    const ids = new Set(removed.map(idOf))
    const contexts = new Set(removed.map(each => contextOf(each.subject)))
    const losers = [...this.#losers.values()].filter(each => {
      const mayCount = each.reason === 'superseded' ? contexts.has(contextOf(each.subject)) : ids.has(idOf(each))
      return mayCount && state.version(each.subject, each.version) === undefined
    })
    return [...changes.slice(0, first), ...losers.map(removalOf), ...changes.slice(first)]
  }

  /** A tombstone is repeated for each spelling of its key. Otherwise the entry would return once compaction has dropped
   *  the tombstone. */
  entriesFor(changes: readonly Change[]): Entry[] {
    return this.#withLosers(changes)
      .map(entryOf)
      .flatMap(entry => {
        const others = entry.value === null ? [...(this.#spellings.get(entry.key) ?? [])] : []
        return [...others.map(key => ({ ...entry, key })), entry]
      })
  }

  /** Finds a writer that has no group, such as a mirror. A few records at once may be somebody's repair. */
  hasForeignWriter(nowMs: number): boolean {
    const recent = this.#foreignWritesMs.filter(each => Math.abs(nowMs - each) < FOREIGN_WRITER.withinMs)
    return recent.length === FOREIGN_WRITER.writes
  }

  #noteForeignWrite(timestampMs: number): void {
    if (Math.abs(timestampMs - (this.#foreignWritesMs.at(-1) ?? 0)) < FOREIGN_WRITER.apartMs) return
    this.#foreignWritesMs = [...this.#foreignWritesMs, timestampMs].slice(-FOREIGN_WRITER.writes)
  }

  #noteSpelling(key: string, record: LogRecord): void {
    const spelling = String(record.key)
    if (spelling === key) return
    const spellings = this.#spellings.get(key) ?? new Set()
    if (record.value?.length) spellings.add(spelling)
    else spellings.delete(spelling)
    if (spellings.size > 0) this.#spellings.set(key, spellings)
    else this.#spellings.delete(key)
  }
}
