// Decides whether a topic takes a batch: each record must name a schema of the topic's subject, and its payload may
// have to decode. A batch whose schemas are all known is decided at once, unless payloads are checked.
import { isFailure } from '../../../../protocol/failure.ts'
import { BATCH_HEADER_BYTES, compressionOf, recordCount } from '../../../../protocol/records/batch.ts'
import { MAX_DECOMPRESSED_BYTES, RecordCursor } from '../../../../protocol/records/records.ts'
import { ID_HEADERS } from '../../../../protocol/schema-formats/base/wire.ts'
import { QUICK_BYTES, type Refusal } from '../../../../storage/log/write/validate.ts'
import type { BatchCheck } from '../../../partitions/client-appends.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Logger } from '../../../runtime/logger.ts'
import type { Measures, TopicCounts } from '../../../runtime/measures.ts'
import type { CallRegistry } from '../registry/calls.ts'
import { AcceptedSchemas, type CheckedTopic } from './accepted-schemas.ts'
import { CheckThread } from './check-thread.ts'
import type { BatchSchema } from './jobs.ts'
import { lookUp } from './look-up.ts'
import { NAMED_MAX, type Named, namedSchemas } from './named-schemas.ts'
import { type Fault, invalidRecords, tryAgain, Undecided } from './verdicts.ts'

export interface ChecksOptions {
  readonly registry: {
    readonly call: CallRegistry
    onChange(listener: (mayHaveRemoved: boolean) => void): unknown
  }
  readonly clock: Clock
  readonly logger: Logger
  readonly measures: Measures
  readonly threadHeapMb: number
}

/** For each topic. Produce has no error message before version 8, so for kafkajs the log alone has the reason. */
const LOG_EVERY_MS = 10_000

export class Checks implements BatchCheck {
  readonly #o: ChecksOptions
  readonly #thread: CheckThread
  readonly #accepted: AcceptedSchemas
  readonly #loggedMs = new WeakMap<TopicCounts, number>()

  constructor(options: ChecksOptions) {
    const { registry, clock, logger } = options
    this.#o = options
    this.#thread = new CheckThread(clock, logger, options.threadHeapMb)
    this.#accepted = new AcceptedSchemas(
      wanted => lookUp(wanted, registry.call, source => this.#thread.run({ kind: 'names', source })),
      clock
    )
    registry.onChange(mayHaveRemoved => {
      if (mayHaveRemoved) this.#accepted.forget()
    })
  }

  now(partition: Partition, batch: Buffer, decompressed: Buffer | undefined): Refusal | null | 'later' {
    const topic = topicOf(partition)
    if (topic === null) return null
    if (topic.checks.payloads) return 'later'
    const named = namedQuickly(topic, batch, decompressed)
    if (named === null || named.length > NAMED_MAX) return 'later'
    for (const { side, schemaId } of named)
      if (schemaId === null || this.#accepted.get(topic, side, schemaId) === undefined) return 'later'
    return null
  }

  async later(partition: Partition, batch: Buffer, isWanted: () => boolean): Promise<Refusal | null> {
    const topic = topicOf(partition)
    if (topic === null) return null
    try {
      const maxBytes = partition.log.config.maxDecompressedBatchBytes ?? MAX_DECOMPRESSED_BYTES
      const faults = await this.#faultsOf(topic, batch, maxBytes, isWanted)
      if (faults.length === 0) return null
      this.#o.measures.topic(topic.name).schemaRefusedRecords += recordCount(batch, 0)
      return this.#logged(topic.name, invalidRecords(topic.name, faults))
    } catch (error) {
      if (!(error instanceof Undecided)) throw error
      return this.#logged(topic.name, tryAgain(error.message))
    }
  }

  close(): void {
    this.#thread.close()
  }

  async #faultsOf(
    topic: CheckedTopic,
    batch: Buffer,
    maxBytes: number,
    isWanted: () => boolean
  ): Promise<readonly Fault[]> {
    const { checks } = topic
    const named =
      namedQuickly(topic, batch) ?? (await this.#thread.run({ kind: 'ids', batch, maxBytes, checks }, isWanted))
    const unnamed = named.filter(each => each.schemaId === null)
    if (unnamed.length > 0) return unnamed.map(withoutSchema)
    if (named.length > NAMED_MAX)
      return [{ ...named[NAMED_MAX]!, problem: `names an additional schema, and a batch may name only ${NAMED_MAX}` }]
    const schemas: BatchSchema[] = []
    // One at a time, so that a batch with many unknown ids costs one look-up.
    for (const { side, schemaId, index } of named as readonly (Named & BatchSchema)[]) {
      const found = this.#accepted.get(topic, side, schemaId) ?? (await this.#accepted.find(topic, side, schemaId))
      if (typeof found === 'string') return [{ index, side, problem: found }]
      schemas.push({ side, schemaId, ...found })
    }
    return checks.payloads && schemas.length > 0 ? this.#payloadFaults(batch, maxBytes, schemas, isWanted) : []
  }

  async #payloadFaults(
    batch: Buffer,
    maxBytes: number,
    schemas: readonly BatchSchema[],
    isWanted: () => boolean
  ): Promise<readonly Fault[]> {
    const job = { kind: 'payloads', batch, maxBytes } as const
    const withoutSources = schemas.map(each => ({ ...each, source: null }))
    let result = await this.#thread.run({ ...job, schemas: withoutSources }, isWanted)
    if (result === 'needs-sources') result = await this.#thread.run({ ...job, schemas }, isWanted)
    if (typeof result === 'string') throw new Undecided('decoding the batch takes too long; send smaller batches')
    return result
  }

  #logged(topic: string, refusal: Refusal): Refusal {
    const { clock, logger, measures } = this.#o
    const counts = measures.topic(topic)
    if (clock.monotonicMs() - (this.#loggedMs.get(counts) ?? -Infinity) >= LOG_EVERY_MS) {
      this.#loggedMs.set(counts, clock.monotonicMs())
      logger.warn({ topic, reason: refusal.errorMessage }, 'records-refused')
    }
    return refusal
  }
}

/** Null if the checks were turned off while the batch waited. */
function topicOf({ topicPartition, log }: Partition): CheckedTopic | null {
  const checks = log.config.schemaChecks
  return checks === undefined ? null : { name: topicPartition.topic, checks }
}

/** Null if decompressing the batch would hold up the broker's thread. */
function namedQuickly({ checks }: CheckedTopic, batch: Buffer, decompressed?: Buffer): readonly Named[] | null {
  const count = recordCount(batch, 0)
  const ofKeys = checks.key !== null
  const ofValues = checks.value !== null
  if (compressionOf(batch, 0) === 'none') return namedSchemas(batch, BATCH_HEADER_BYTES, count, ofKeys, ofValues)
  try {
    const records = decompressed ?? new RecordCursor(batch, 0, { maxBytes: QUICK_BYTES }).payload
    return namedSchemas(records, 0, count, ofKeys, ofValues)
  } catch (error) {
    if (isFailure(error, 'ERR_TOO_LARGE')) return null
    throw error
  }
}

function withoutSchema({ index, side }: Named): Fault {
  const forms = `the byte 0 and a schema id, or 1 and a guid, at its start or in the header ${ID_HEADERS[side]}`
  return { index, side, problem: `names no schema: it needs ${forms}` }
}
