// Decides whether the schema ids in imported bytes mean the same in the target's registry as where they were exported.
// A line with a fingerprint is compared by that. Any other bytes may only seem to have an id, so they are refused only
// with evidence.
import { isDeepStrictEqual } from 'node:util'
import { topicAndSuffix } from '../../../broker/features/schemas/registry/subjects.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Framed, Side } from '../../../protocol/schema-formats/base/wire.ts'
import { isDenied } from '../requests/denied.ts'
import { type RegistryClient, RegistryError, unlessMissing } from './client.ts'
import { type Content, frameOf } from './decoder.ts'
import { idText } from './record-schemas.ts'
import { explained, fits, isOfOtherSide, mayBeInteger, type Stored, storedSchema } from './used-schemas.ts'

/** The parts of a line's `keySchema` or `valueSchema` that an import compares. Each may be absent. */
export interface NamedSchema {
  readonly subject: string | null
  readonly fingerprint: string | null
  readonly cluster: string | null
  /** What the schema has decoded. */
  readonly decoded: unknown
}

interface ImportedRecord extends Content {
  /** Where it was exported. */
  readonly topic: string | null
  readonly schemas?: Readonly<Record<Side, NamedSchema | null>>
}

/** What the target's registry says about an id, and whether the topic has a subject of its own there. */
interface InTarget {
  readonly schema: Stored | 'missing' | 'denied' | 'no registry'
  readonly hasSubject: boolean
}

/** One key or value of the input. */
interface Imported {
  readonly side: Side
  readonly frame: Framed
  readonly named: NamedSchema | null
  readonly mayBeInteger: boolean
  /** The target, and the topics that the record comes from. */
  readonly topics: readonly string[]
}

type Verdict = 'right' | 'unknown' | { readonly problem: string }

export interface IdCheckOptions {
  readonly client: RegistryClient
  readonly cluster: string | null
  readonly sides: readonly Side[]
  /** Other input does not say where it comes from, so it is checked only for a topic that has a subject. */
  readonly isJson: boolean
  readonly remedy: string
  /** Called with the first id that can be neither confirmed nor refused. */
  readonly onUnknown: (what: string) => void
}

/** Larger numbers are far more often the beginning of other binary data. */
const PLAUSIBLE_ID_MAX = 2 ** 24
/** Random binary keys would cost a look-up each. */
const MISSES_MAX = 200

export class IdCheck {
  readonly #o: IdCheckOptions
  readonly #found = new Map<string, InTarget>()
  readonly #misses = { key: 0, value: 0 }
  #hasUnknown = false

  constructor(options: IdCheckOptions) {
    this.#o = options
  }

  /** A quick test for each line of an import: an id begins with the byte 0, or is in a header. */
  appliesTo(record: ImportedRecord): boolean {
    if (record.key?.[0] !== 0 && record.value?.[0] !== 0 && record.headers.length === 0) return false
    return this.#o.sides.some(side => frameOf(record, side) !== null)
  }

  /** Throws ERR_INVALID_RECORD, or the failure of a registry that cannot be asked. */
  async check(into: string, record: ImportedRecord): Promise<void> {
    for (const side of this.#o.sides) {
      const frame = frameOf(record, side)
      // A guid is derived from its schema, so it cannot mean another one.
      if (frame === null || typeof frame.schemaId !== 'number') continue
      const imported = importedOf(into, record, side, frame)
      const target = await this.#inTarget(imported, frame.schemaId, `${into}-${side}`)
      if (target === null || !(this.#o.isJson || target.hasSubject)) continue
      const verdict = verdictOf(imported, target, this.#o.cluster)
      if (verdict === 'right' || (verdict === 'unknown' && this.#hasUnknown)) continue
      const what = `the ${idText(frame.schemaId)}`
      if (verdict !== 'unknown') {
        throw new MoldauError('ERR_INVALID_RECORD', `the ${side} has ${what}, ${verdict.problem}; ${this.#o.remedy}`)
      }
      this.#hasUnknown = true
      this.#o.onUnknown(`a ${side} seems to have ${what}`)
    }
  }

  /** Null if the id is not worth a look-up. */
  async #inTarget({ side, named }: Imported, id: number, subject: string): Promise<InTarget | null> {
    const key = `${id} ${subject}`
    const known = this.#found.get(key)
    if (known !== undefined) return known
    if (named === null && (id > PLAUSIBLE_ID_MAX || this.#misses[side] >= MISSES_MAX)) return null
    const found = await lookUp(this.#o.client, id, subject).catch(error => {
      throw explained(error, `the ${side} seems to have the ${idText(id)}, which cannot be checked`)
    })
    if (typeof found.schema === 'string') this.#misses[side]++
    this.#found.set(key, found)
    return found
  }
}

function importedOf(into: string, record: ImportedRecord, side: Side, frame: Framed): Imported {
  // Copies of a replay and dead letters name their topic in a header, and keep its schemas.
  const origins = record.headers.filter(each => each.key.endsWith('.topic')).map(each => String(each.value))
  const topics = [into, ...(record.topic === null ? [] : [record.topic]), ...origins]
  const named = record.schemas?.[side] ?? null
  const isInteger = mayBeInteger(record, side, frame)
  // An export also labels the integer 16,777,216, which begins like the id 1.
  const isAccident = isInteger && topicAndSuffix(named?.subject ?? '')?.suffix === (side === 'key' ? 'value' : 'key')
  return { side, frame, named: isAccident ? null : named, mayBeInteger: isInteger, topics }
}

async function lookUp(client: RegistryClient, id: number, subject: string): Promise<InTarget> {
  const orDenied = (error: unknown): 'denied' => {
    if (isDenied(error) || (error instanceof RegistryError && [401, 403].includes(error.status))) return 'denied'
    throw error
  }
  try {
    const schema = (await storedSchema(client, id, subject).catch(orDenied)) ?? 'missing'
    const versions = await unlessMissing(client.versions(subject)).catch(orDenied)
    return { schema, hasSubject: Array.isArray(versions) }
  } catch (error) {
    if (!isFailure(error, 'ERR_NO_REGISTRY') && !isFailure(error, 'ERR_UNSUPPORTED_VERSION')) throw error
    return { schema: 'no registry', hasSubject: false }
  }
}

const ABSENT = {
  missing: 'which the registry does not have, and may give to another schema',
  denied: 'which belongs to a subject that you may not read',
  'no registry': 'and the cluster has no registry to check it with (see --registry)'
} as const

function verdictOf(imported: Imported, { schema, hasSubject }: InTarget, cluster: string | null): Verdict {
  const { named, mayBeInteger, side, frame, topics } = imported
  if (typeof schema === 'string') {
    if (named === null && mayBeInteger && !hasSubject) return 'right'
    if (named !== null && schema === 'missing') return { problem: ABSENT.missing }
    // The importer may not read the source's subject, or has not named the registry that it shares with the source.
    if (named?.cluster) return named.cluster === cluster ? 'right' : { problem: ABSENT[schema] }
    return hasSubject ? { problem: ABSENT[schema] } : 'unknown'
  }
  const [first] = schema.versions
  const other = {
    problem: `which means another schema here${first ? ` (${first.subject} version ${first.version})` : ''}`
  }
  if (named?.fingerprint) return named.fingerprint === schema.fingerprint() ? 'right' : other
  if (!fits(schema, frame)) {
    if (named !== null || hasSubject) return { problem: 'but does not fit that schema here' }
    return mayBeInteger ? 'right' : 'unknown'
  }
  if (named?.decoded !== undefined) {
    return isDeepStrictEqual(JSON.parse(schema.codec.decode(frame.payload, frame.indexes)), named.decoded)
      ? 'right'
      : other
  }
  if (mayBeInteger && !hasSubject && isOfOtherSide(schema, side)) return 'right'
  return isOfOtherTopics(schema, topics) ? other : 'unknown'
}

/** A subject that is not named after a topic may serve any. */
function isOfOtherTopics({ versions, recordNames }: Stored, topics: readonly string[]): boolean {
  const isOfOther = (subject: string): boolean => {
    const parts = topicAndSuffix(subject)
    return parts !== null && ['key', 'value', ...recordNames].includes(parts.suffix) && !topics.includes(parts.topic)
  }
  return versions.length > 0 && versions.every(each => isOfOther(each.subject))
}
