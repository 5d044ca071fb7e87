// Finds the schema that a record names, and remembers it. Any binary key or value that begins with the byte 0 or 1
// seems to name a schema, so look-ups that find nothing are limited.

import { DEFAULT_CONTEXT, qualify, split } from '../../../broker/features/schemas/registry/subjects.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { type Codec, SchemaError, type SchemaType } from '../../../protocol/schema-formats/base/format.ts'
import { isDenied } from '../requests/denied.ts'
import { type RegistryClient, RegistryError, type SchemaBody, type SubjectVersion } from './client.ts'
import { parseStored } from './references.ts'

export interface SchemaName {
  readonly type: SchemaType
  /** Null if the record has a guid, and the registry does not tell its id. */
  readonly id: number | null
  /** Null if the registry names no version with this id. */
  readonly subject: string | null
  readonly version: number | null
}

/** `isOutage`: the registry cannot be asked or denies access, so the schema may well exist. */
export type Found =
  | { readonly codec: Codec; readonly name: SchemaName; readonly fingerprint: () => string }
  | { readonly problem: string; readonly isOutage?: boolean }

export interface Wanted {
  /** A number is an id, a string a guid. */
  readonly schemaId: number | string
  /** The usual subject of the key or value. It selects the context of an id. */
  readonly subject: string
  readonly isInHeader: boolean
}

interface Entry {
  readonly found: Found
  readonly size: number
  readonly untilMs: number
}

export const SCHEMAS_MAX = 500
/** The length of the texts of all remembered schemas. */
const SIZE_MAX = 4 * 1024 * 1024
/** After this time, the registry is asked again for a schema that it did not have, or after it did not answer. */
export const PROBLEM_MS = 30_000
/** How many look-ups may find nothing, for likely ids and for the others. Each time MISS_MS pass, one more may. */
export const MISSES_MAX = { likely: 32, unlikely: 8 } as const
export const MISS_MS = 1000
/** Registries count ids from 1 or from 100,001, whereas few random bytes give a number this small. */
const LIKELY_ID_MAX = 2 ** 20

export class RecordSchemas {
  readonly #client: RegistryClient
  readonly #nowMs: () => number
  /** The least recently used comes first. */
  readonly #entries = new Map<string, Entry>()
  readonly #pending = new Map<string, Promise<Found>>()
  #size = 0
  /** Each miss moves the time of its kind forward by MISS_MS. */
  readonly #missesEndMs = { likely: Number.NEGATIVE_INFINITY, unlikely: Number.NEGATIVE_INFINITY }
  #outage: Entry | null = null

  constructor(client: RegistryClient, nowMs: () => number) {
    this.#client = client
    this.#nowMs = nowMs
  }

  async find(wanted: Wanted): Promise<Found> {
    const { schemaId, subject, isInHeader } = wanted
    const key = `${schemaId} ${subject}`
    const nowMs = this.#nowMs()
    const known = this.#entries.get(key)
    if (known !== undefined && known.untilMs > nowMs) return this.#keep(key, known)
    if (this.#outage !== null && this.#outage.untilMs > nowMs) return this.#outage.found
    const kind = isInHeader || (typeof schemaId === 'number' && schemaId <= LIKELY_ID_MAX) ? 'likely' : 'unlikely'
    if (this.#missesEndMs[kind] - nowMs > (MISSES_MAX[kind] - 1) * MISS_MS) {
      return { problem: `the ${idText(schemaId)} was not looked up, because many others were unknown` }
    }
    const pending = this.#pending.get(key) ?? this.#lookUp(key, wanted, kind).finally(() => this.#pending.delete(key))
    this.#pending.set(key, pending)
    return await pending
  }

  async #lookUp(key: string, wanted: Wanted, kind: keyof typeof MISSES_MAX): Promise<Found> {
    try {
      return this.#keep(key, await load(this.#client, wanted))
    } catch (error) {
      if (!(error instanceof SchemaError) && !isFailure(error)) throw error
      const nowMs = this.#nowMs()
      const problem = problemOf(wanted, error)
      const isForbidden = error instanceof RegistryError && error.status === 403
      const isOutage = problem === null ? !isFailure(error, 'ERR_NO_REGISTRY') && !isDenied(error) : isForbidden
      const entry = {
        found: { problem: problem ?? error.message, ...(isOutage && { isOutage }) },
        size: 0,
        untilMs: nowMs + PROBLEM_MS
      }
      if (problem === null) {
        this.#outage = entry
        return entry.found
      }
      this.#missesEndMs[kind] = Math.max(this.#missesEndMs[kind], nowMs) + MISS_MS
      return this.#keep(key, entry)
    }
  }

  #keep(key: string, entry: Entry): Found {
    this.#forget(key)
    this.#entries.set(key, entry)
    this.#size += entry.size
    for (const oldest of this.#entries.keys()) {
      if (oldest === key || (this.#entries.size <= SCHEMAS_MAX && this.#size <= SIZE_MAX)) break
      this.#forget(oldest)
    }
    return entry.found
  }

  #forget(key: string): void {
    this.#size -= this.#entries.get(key)?.size ?? 0
    this.#entries.delete(key)
  }
}

export const idText = (schemaId: number | string): string =>
  `schema ${typeof schemaId === 'number' ? 'id' : 'guid'} ${schemaId}`

/** Null if the error is about the whole registry. */
function problemOf({ schemaId }: Wanted, error: Error): string | null {
  if (error instanceof RegistryError && error.errorCode === 40403) return `the registry has no ${idText(schemaId)}`
  const isOwn =
    error instanceof RegistryError ? [400, 403, 404, 422].includes(error.status) : error instanceof SchemaError
  return isOwn || isFailure(error, 'ERR_MALFORMED') ? `the ${idText(schemaId)} cannot be used: ${error.message}` : null
}

async function load(client: RegistryClient, { schemaId, subject }: Wanted): Promise<Entry> {
  let body: SchemaBody
  let place: { readonly context: string; readonly id: number } | undefined
  if (typeof schemaId === 'number') {
    body = await client.schemaWithId(schemaId, subject)
    place = { context: DEFAULT_CONTEXT, id: schemaId }
  } else {
    body = await client.schemaWithGuid(schemaId)
    const places = await listOrNothing(client.idsOfGuid(schemaId))
    place = places.find(each => each.context === DEFAULT_CONTEXT) ?? places[0]
  }
  const near = qualify(subject, place?.context ?? DEFAULT_CONTEXT)
  const versions = place ? await listOrNothing(client.versionsWithId(place.id, near, { deleted: true })) : []
  const used = likeliest(versions, subject)
  const { schema, size, fingerprint } = await parseStored(client, body, used?.subject ?? near)
  const name = {
    type: body.schemaType,
    id: place?.id ?? null,
    subject: used?.subject ?? null,
    version: used?.version ?? null
  }
  return { found: { codec: schema.codec(), name, fingerprint }, size, untilMs: Number.POSITIVE_INFINITY }
}

/** Records can be decoded without these lists, which some registries lack. */
async function listOrNothing<T>(list: Promise<readonly T[]>): Promise<readonly T[]> {
  try {
    return await list
  } catch (error) {
    if (error instanceof RegistryError) return []
    throw error
  }
}

/** Many subjects may have one schema. The topic's own come first: `orders-value`, then `orders-shop.Order`. */
function likeliest(versions: readonly SubjectVersion[], usual: string): SubjectVersion | undefined {
  const ofTopic = usual.slice(0, usual.lastIndexOf('-') + 1)
  return (
    versions.findLast(each => split(each.subject).name === usual) ??
    versions.findLast(each => split(each.subject).name.startsWith(ofTopic)) ??
    versions[0]
  )
}
