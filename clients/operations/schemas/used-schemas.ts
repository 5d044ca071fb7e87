// Finds the schemas that the records of a topic use. Any binary data that begins with the byte 0 or 1 seems to name a
// schema, so an id counts only with evidence. Unlike the decoder, this skips no look-up and tolerates no outage: an id
// that it overlooks would be copied with another meaning.
import { DEFAULT_CONTEXT, qualify, split } from '../../../broker/features/schemas/registry/subjects.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { type Codec, SchemaError } from '../../../protocol/schema-formats/base/format.ts'
import type { Framed, Side } from '../../../protocol/schema-formats/base/wire.ts'
import { type RegistryClient, type SchemaBody, type SubjectVersion, unlessMissing } from './client.ts'
import { type Content, frameOf, SIDES } from './decoder.ts'
import { idText } from './record-schemas.ts'
import { parseStored } from './references.ts'

export interface Stored {
  readonly body: SchemaBody
  readonly versions: readonly SubjectVersion[]
  readonly recordNames: readonly string[]
  readonly codec: Codec
  readonly fingerprint: () => string
}

/** What the records show about one id, in keys or in values. */
export interface Use {
  readonly side: Side
  readonly schemaId: number | string
  /** Null if the source registry does not have the id. */
  readonly stored: Stored | null
  /** `integer`: all data that fits the schema could be a 64-bit integer as well. */
  evidence: 'none' | 'integer' | 'certain'
  /** The number of records that neither fit the schema nor can be an integer. */
  unexplained: number
  /** Whether the target would decode one of those with its own schema of that id. */
  isMisread: boolean
  inTarget?: Stored | null
}

export interface Registries {
  readonly source: RegistryClient
  readonly target: RegistryClient
}

const INTEGER_BYTES = 8

export class UsedSchemas {
  readonly #registries: Registries
  readonly #topic: string
  readonly #into: string
  readonly #declared: readonly Side[] | null
  readonly #uses = new Map<string, Use>()
  readonly #hasIntegers = { key: false, value: false }

  /** `declared` are the sides that have schemas according to the user; null if that is unknown. */
  constructor(registries: Registries, topic: string, into: string, declared: readonly Side[] | null) {
    this.#registries = registries
    this.#topic = topic
    this.#into = into
    this.#declared = declared
  }

  get sides(): readonly Side[] {
    return this.#declared ?? SIDES
  }

  async add(record: Content): Promise<void> {
    for (const side of this.sides) {
      const frame = frameOf(record, side)
      if (frame !== null) await this.#weigh(await this.#use(side, frame), frame, mayBeInteger(record, side, frame))
      else if (record[side]?.length === INTEGER_BYTES) this.#hasIntegers[side] = true
    }
  }

  /** All ids that were seen. Throws if one of them can be neither translated nor safely left as it is. */
  conclude(): readonly Use[] {
    for (const use of this.#uses.values()) {
      const { side, schemaId, stored, evidence, isMisread } = use
      if (evidence !== 'certain' && isMisread) {
        const why = stored ? 'do not fit it in the source registry' : 'the source has no such schema (see --registry)'
        const problem = `${side}s have the ${idText(schemaId)}, but ${why}`
        throw new MoldauError('ERR_INVALID_RECORD', `${problem}, and the target would decode them with its own schema`)
      }
      if (this.#isAmbiguous(use)) {
        const problem = `${side}s of 8 bytes may be integers, or may have the ${idText(schemaId)}`
        const advice = 'specify what has schemas with --translate keys, values or both'
        throw new MoldauError('ERR_INVALID_RECORD', `${problem}; ${advice}`)
      }
    }
    return [...this.#uses.values()]
  }

  /** For a record that was added. Null if this side of it has no schema. */
  useIn(record: Content, side: Side, frame: Framed): Use | null {
    const use = this.#uses.get(`${side} ${frame.schemaId}`)
    if (use === undefined) {
      throw new MoldauError(
        'ERR_INVALID_RECORD',
        `the ${idText(frame.schemaId)} was not in the range when it was checked`
      )
    }
    if (use.evidence !== 'certain') return null
    return this.#declared === null && mayBeInteger(record, side, frame) && !fits(use.stored, frame) ? null : use
  }

  async #use(side: Side, { schemaId }: Framed): Promise<Use> {
    const key = `${side} ${schemaId}`
    let use = this.#uses.get(key)
    if (use === undefined) {
      const stored = await lookUp(this.#registries.source, 'source', schemaId, `${this.#topic}-${side}`)
      use = { side, schemaId, stored, evidence: 'none', unexplained: 0, isMisread: false }
      this.#uses.set(key, use)
    }
    return use
  }

  async #weigh(use: Use, frame: Framed, hasIntegerSize: boolean): Promise<void> {
    if (use.evidence === 'certain') return
    const { side, stored } = use
    const isOwn = stored?.versions.some(each => split(each.subject).name === `${this.#topic}-${side}`)
    const isDeclared = this.#declared !== null || frame.indexes !== undefined
    if (stored !== null && (isDeclared || (isOwn && !hasIntegerSize))) use.evidence = 'certain'
    else if (fits(stored, frame)) use.evidence = hasIntegerSize && !isOwn ? 'integer' : 'certain'
    else if (stored !== null && hasIntegerSize) this.#hasIntegers[side] = true
    else {
      if (use.inTarget === undefined) {
        use.inTarget = await lookUp(this.#registries.target, 'target', use.schemaId, `${this.#into}-${side}`)
      }
      const isInteger = hasIntegerSize && !isDeclared
      // A guid is derived from its schema, so it cannot mean another one.
      const isMisread = typeof use.schemaId === 'number' && fits(use.inTarget, frame)
      if (isInteger && (!isMisread || isOfOtherSide(use.inTarget, side))) return
      use.unexplained++
      use.isMisread ||= isMisread
    }
  }

  #isAmbiguous({ side, stored, evidence }: Use): boolean {
    return evidence === 'integer' && !this.#hasIntegers[side] && !isOfOtherSide(stored, side)
  }
}

export function mayBeInteger(record: Content, side: Side, frame: Framed): boolean {
  return frame.indexes === undefined && record[side]?.length === INTEGER_BYTES
}

export function isOfOtherSide(stored: Stored | null, side: Side): boolean {
  const versions = stored?.versions ?? []
  return versions.length > 0 && versions.every(each => each.subject.endsWith(side === 'key' ? '-value' : '-key'))
}

export function fits(stored: Stored | null, { payload, indexes }: Framed): boolean {
  try {
    return stored?.codec.decode(payload, indexes) !== undefined
  } catch (error) {
    if (error instanceof SchemaError) return false
    throw error
  }
}

/** Null if there is no such schema. `usual` is the subject that selects the context of an id. */
export async function storedSchema(
  client: RegistryClient,
  schemaId: number | string,
  usual: string
): Promise<Stored | null> {
  const body = await unlessMissing(
    typeof schemaId === 'number' ? client.schemaWithId(schemaId, usual) : client.schemaWithGuid(schemaId)
  )
  if (body === null) return null
  const versions = (await unlessMissing(versionsOf(client, schemaId, usual))) ?? []
  const { schema, fingerprint } = await parseStored(client, body, versions[0]?.subject ?? usual)
  return { body, versions, recordNames: schema.recordNames, codec: schema.codec(), fingerprint }
}

/** Also null if there is no registry. */
async function lookUp(
  client: RegistryClient,
  which: keyof Registries,
  schemaId: number | string,
  usual: string
): Promise<Stored | null> {
  try {
    return await storedSchema(client, schemaId, usual)
  } catch (error) {
    if (isFailure(error, 'ERR_NO_REGISTRY')) return null
    throw explained(error, `cannot read the ${idText(schemaId)} from the ${which} registry`)
  }
}

async function versionsOf(client: RegistryClient, schemaId: number | string, usual: string) {
  if (typeof schemaId === 'number') return await client.versionsWithId(schemaId, usual, { deleted: true })
  const places = await client.idsOfGuid(schemaId)
  const place = places.find(each => each.context === DEFAULT_CONTEXT) ?? places[0]
  return place ? await client.versionsWithId(place.id, qualify(usual, place.context), { deleted: true }) : []
}

/** A registry's message does not say which registry it is, or what was asked of it. */
export function explained(error: unknown, what: string): unknown {
  if (!isFailure(error) && !(error instanceof SchemaError)) return error
  return new MoldauError(isFailure(error) ? error.code : 'ERR_MALFORMED', `${what}: ${error.message}`, { cause: error })
}
