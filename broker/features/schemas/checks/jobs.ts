// The work of the checks that must not run on the broker's thread: parsing schemas, decoding payloads, and
// decompressing large batches.
import { recordCount } from '../../../../protocol/records/batch.ts'
import { RecordCursor } from '../../../../protocol/records/records.ts'
import { charactersOf, type Schema, SchemaError } from '../../../../protocol/schema-formats/base/format.ts'
import { framed, ID_HEADERS, type Side } from '../../../../protocol/schema-formats/base/wire.ts'
import { loadFormat } from '../../../../protocol/schema-formats/formats.ts'
import type { SchemaChecks } from '../../../../storage/log/segments/config.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { TypedSource } from '../registry/parser.ts'
import { type Named, namedSchemas, REPORTED_MAX } from './named-schemas.ts'
import { type Fault, schemaText } from './verdicts.ts'

export interface BatchSchema {
  readonly side: Side
  readonly schemaId: number | string
  readonly number: number
  /** Null if the thread is expected to have it. */
  readonly source: TypedSource | null
}

/** A batch that has been validated, and the most that it may decompress to. */
interface OnBatch {
  readonly batch: Uint8Array
  readonly maxBytes: number
}

export type Job =
  | { readonly kind: 'names'; readonly source: TypedSource }
  | ({ readonly kind: 'ids'; readonly checks: SchemaChecks } & OnBatch)
  | ({ readonly kind: 'payloads'; readonly schemas: readonly BatchSchema[] } & OnBatch)

export interface Results {
  readonly names: readonly string[] | string
  readonly ids: readonly Named[]
  readonly payloads: readonly Fault[] | 'needs-sources' | 'out-of-time'
}

/** Looked at between records. Each format limits the work for one record. */
export const BATCH_MS = 5000
/** A batch with a fault is searched for more only within this time. */
const MORE_FAULTS_MS = 50
/** Characters of sources, and ENTRY_WEIGHT for each schema. A codec takes some tens of times as many bytes. */
const WEIGHT_MAX = 4 * 1024 * 1024
const ENTRY_WEIGHT = 2000

/** A string says why the schema cannot be parsed. */
type Parsed = Schema | string

export class Jobs {
  readonly #clock: Clock
  /** The entry that was used last comes last. */
  readonly #parsed = new Map<number, { readonly schema: Parsed; readonly weight: number }>()
  #weight = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  async run(job: Job): Promise<Results[Job['kind']]> {
    if (job.kind === 'names') {
      const schema = await parse(job.source)
      return typeof schema === 'string' ? schema : schema.recordNames
    }
    const batch = Buffer.from(job.batch.buffer, job.batch.byteOffset, job.batch.byteLength)
    const cursorOf = (): RecordCursor => new RecordCursor(batch, 0, { maxBytes: job.maxBytes })
    if (job.kind === 'ids')
      return namedSchemas(
        cursorOf().payload,
        0,
        recordCount(batch, 0),
        job.checks.key !== null,
        job.checks.value !== null
      )
    const schemas = { key: new Map<number | string, Parsed>(), value: new Map<number | string, Parsed>() }
    for (const { side, schemaId, number, source } of job.schemas) {
      const schema = await this.#schemaOf(number, source)
      if (schema === undefined) return 'needs-sources'
      schemas[side].set(schemaId, schema)
    }
    return this.#faultsOf(cursorOf(), schemas)
  }

  async #schemaOf(number: number, source: TypedSource | null): Promise<Parsed | undefined> {
    let entry = this.#parsed.get(number)
    if (entry === undefined) {
      if (source === null) return undefined
      entry = { schema: await parse(source), weight: ENTRY_WEIGHT + charactersOf(source) }
      this.#weight += entry.weight
    }
    this.#parsed.delete(number)
    for (const [oldest, { weight }] of this.#weight > WEIGHT_MAX ? this.#parsed : []) {
      this.#parsed.delete(oldest)
      this.#weight -= weight
      if (this.#weight <= WEIGHT_MAX) break
    }
    this.#parsed.set(number, entry)
    return entry.schema
  }

  #faultsOf(cursor: RecordCursor, schemas: Record<Side, Map<number | string, Parsed>>): Results['payloads'] {
    const sides = (['key', 'value'] as const).filter(side => schemas[side].size > 0)
    const faults: Fault[] = []
    const beganMs = this.#clock.monotonicMs()
    for (let index = 0; cursor.next() && faults.length < REPORTED_MAX; index++) {
      const elapsedMs = this.#clock.monotonicMs() - beganMs
      if (faults.length > 0 && elapsedMs > MORE_FAULTS_MS) break
      if (elapsedMs > BATCH_MS) return 'out-of-time'
      for (const side of sides) {
        const problem = problemOf(cursor, side, schemas[side])
        if (problem !== null) faults.push({ index, side, problem })
      }
    }
    return faults
  }
}

function problemOf(cursor: RecordCursor, side: Side, schemas: ReadonlyMap<number | string, Parsed>): string | null {
  const bytes = cursor[side]
  if (bytes === null) return null
  const header = cursor.headerCount === 0 ? undefined : cursor.headers.findLast(each => each.key === ID_HEADERS[side])
  // The check of the ids has found a schema for each record.
  const { schemaId, payload, indexes } = framed(bytes, header?.value)!
  const schema = schemas.get(schemaId)!
  if (typeof schema === 'string') return `names ${schemaText(schemaId)}, which cannot be used: ${schema}`
  try {
    schema.codec().check(payload, indexes)
    return null
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    return `does not fit ${schemaText(schemaId)}: ${error.message.slice(0, 1000)}`
  }
}

async function parse(source: TypedSource): Promise<Parsed> {
  try {
    return (await loadFormat(source.type)).parse(source, false)
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    return error.message.slice(0, 1000)
  }
}
