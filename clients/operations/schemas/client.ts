// Confluent's REST routes as functions, for the broker's own registry and for any other.

import type { CallRegistry } from '../../../broker/features/schemas/registry/calls.ts'
import { type FailureCode, MoldauError } from '../../../protocol/failure.ts'
import { SCHEMA_TYPES, type SchemaType } from '../../../protocol/schema-formats/base/format.ts'

export interface Reference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

export interface SchemaBody {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly Reference[]
  readonly metadata?: unknown
  readonly ruleSet?: unknown
}

export interface SubjectVersion {
  readonly subject: string
  readonly version: number
}

export interface Version extends SchemaBody, SubjectVersion {
  readonly id: number
  readonly guid?: string
}

export type VersionName = number | 'latest'

/** With the names of a PUT. A GET calls the level `compatibilityLevel`. */
export interface Config {
  readonly compatibility?: string
  readonly [name: string]: unknown
}

/** A subject, a context as `:.name:`, or null for the whole registry. */
export type Scope = string | null

type Query = Readonly<Record<string, string | number | boolean | undefined>>

/** An answer with an error. */
export class RegistryError extends MoldauError {
  readonly status: number
  /** Confluent's `error_code`, or the status if the answer has none. */
  readonly errorCode: number

  constructor(status: number, errorCode: number, message: string) {
    const codes: Readonly<Record<number, FailureCode>> = { 401: 'ERR_AUTHENTICATION', 404: 'ERR_UNKNOWN_NAME' }
    super(codes[status] ?? 'ERR_REQUEST_FAILED', message)
    this.status = status
    this.errorCode = errorCode
  }
}

/** Null in place of the answer 404, or of one of the given `statuses`. */
export async function unlessMissing<T>(answer: Promise<T>, statuses: readonly number[] = [404]): Promise<T | null> {
  try {
    return await answer
  } catch (error) {
    if (error instanceof RegistryError && statuses.includes(error.status)) return null
    throw error
  }
}

/** A registry may cut a list that is at least this long. */
const PAGE_MIN = 1000

/** Each function rejects with a RegistryError, or with the MoldauError of `call`. */
export class RegistryClient {
  readonly #call: CallRegistry

  constructor(call: CallRegistry) {
    this.#call = call
  }

  /** Of all contexts. */
  async subjects({ deleted = false } = {}): Promise<readonly string[]> {
    return (await this.#list('/subjects', { deleted }, isText)).sort()
  }

  async contexts(): Promise<readonly string[]> {
    return await this.#list('/contexts', {}, isText)
  }

  async versions(subject: string, { deleted = false } = {}): Promise<readonly number[]> {
    return (await this.#list(`${pathOf(subject)}/versions`, { deleted }, isInteger)).sort((a, b) => a - b)
  }

  async version(subject: string, version: VersionName, { deleted = false } = {}): Promise<Version> {
    return versionOf(await this.request('GET', `${pathOf(subject)}/versions/${version}`, { deleted }))
  }

  /** `subject` selects the context. */
  async schemaWithId(id: number, subject?: string): Promise<SchemaBody> {
    return bodyOf(await this.request('GET', `/schemas/ids/${id}`, { subject }))
  }

  /** The highest id that the context of a version has ever given. Null if the registry does not tell. */
  async highestId({ id, subject }: Version): Promise<number | null> {
    const answer = await this.request('GET', `/schemas/ids/${id}`, { subject, fetchMaxId: true })
    return isRecord(answer) && isInteger(answer.maxId) ? answer.maxId : null
  }

  /** Only moldau has this route. */
  async reserveIds(context: string, id: number): Promise<void> {
    await this.request('PUT', `/contexts/${encodeURIComponent(`:${context}:`)}/schemas/highest-id`, {}, { id })
  }

  async versionsWithId(id: number, subject?: string, { deleted = false } = {}): Promise<readonly SubjectVersion[]> {
    const isVersion = (each: unknown): each is SubjectVersion =>
      isRecord(each) && isText(each.subject) && isInteger(each.version)
    return await this.#list(`/schemas/ids/${id}/versions`, { subject, deleted }, isVersion)
  }

  /** The ids of the schemas that refer to this version. */
  async referrersOf(subject: string, version: number): Promise<readonly number[]> {
    return await this.#list(`${pathOf(subject)}/versions/${version}/referencedby`, {}, isInteger)
  }

  async schemaWithGuid(guid: string): Promise<SchemaBody> {
    return bodyOf(await this.request('GET', `/schemas/guids/${encodeURIComponent(guid)}`))
  }

  async idsOfGuid(guid: string): Promise<readonly { readonly context: string; readonly id: number }[]> {
    const isId = (each: unknown): each is { context: string; id: number } =>
      isRecord(each) && isText(each.context) && isInteger(each.id)
    return await this.#list(`/schemas/guids/${encodeURIComponent(guid)}/ids`, {}, isId)
  }

  /** The live version of the subject that has this schema, or null. */
  async find(subject: string, body: SchemaBody, { normalize = false } = {}): Promise<Version | null> {
    const found = await unlessMissing(this.request('POST', pathOf(subject), { normalize }, sent(body)))
    return found === null ? null : versionOf(found)
  }

  /** Returns the id. Only the mode IMPORT takes a body with `id`. */
  async register(
    subject: string,
    body: SchemaBody & { readonly id?: number; readonly version?: number },
    { normalize = false } = {}
  ): Promise<number> {
    const given = body.id === undefined ? {} : { id: body.id, version: body.version }
    const answer = await this.request('POST', `${pathOf(subject)}/versions`, { normalize }, { ...sent(body), ...given })
    return isRecord(answer) && isInteger(answer.id) ? answer.id : unexpected('an id')
  }

  /** Why a registration would be refused as incompatible. Null if it would not. */
  async refusalOf(subject: string, body: SchemaBody): Promise<readonly string[] | null> {
    const path = `/compatibility${pathOf(subject)}/versions`
    const answer = await this.request('POST', path, { verbose: true }, sent(body))
    if (!isRecord(answer) || typeof answer.is_compatible !== 'boolean') return unexpected('a verdict')
    if (answer.is_compatible) return null
    return Array.isArray(answer.messages) ? answer.messages.filter(isText) : []
  }

  /** Deletes one version, or all if `version` is null. A permanent deletion needs a soft one first. */
  async delete(subject: string, version: VersionName | null, { permanent = false } = {}): Promise<readonly number[]> {
    const path = version === null ? pathOf(subject) : `${pathOf(subject)}/versions/${version}`
    return [await this.request('DELETE', path, { permanent })].flat().filter(isInteger)
  }

  /** Null if the scope has no config of its own. */
  async config(scope: Scope): Promise<Config | null> {
    const found = await unlessMissing(this.request('GET', scoped('config', scope)))
    return found === null ? null : configOf(found)
  }

  /** The config that applies, wherever it is set. */
  async configInForce(scope: Scope): Promise<Config> {
    const found = await unlessMissing(this.request('GET', scoped('config', scope), { defaultToGlobal: true }))
    return configOf(found ?? (await this.request('GET', '/config')))
  }

  /** Fields that `config` lacks stay as they are. */
  async setConfig(scope: Scope, config: Config): Promise<void> {
    await this.request('PUT', scoped('config', scope), {}, config)
  }

  async unsetConfig(scope: Scope): Promise<void> {
    await unlessMissing(this.request('DELETE', scoped('config', scope)))
  }

  /** Null if the scope has no mode of its own. */
  async mode(scope: Scope): Promise<string | null> {
    return modeOf(await unlessMissing(this.request('GET', scoped('mode', scope))))
  }

  async modeInForce(scope: Scope): Promise<string> {
    const found = await unlessMissing(this.request('GET', scoped('mode', scope), { defaultToGlobal: true }))
    return modeOf(found) ?? (await this.mode(null)) ?? 'READWRITE'
  }

  /** Null removes the scope's own mode. Without `force`, IMPORT is only for a scope without live versions. */
  async setMode(scope: Scope, mode: string | null, { force = false } = {}): Promise<void> {
    if (mode === null) await unlessMissing(this.request('DELETE', scoped('mode', scope)))
    else await this.request('PUT', scoped('mode', scope), { force }, { mode })
  }

  /** Any route that answers with JSON. Parameters that are false or undefined are left out. */
  async request(method: string, path: string, query: Query = {}, body?: object): Promise<unknown> {
    const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== false)
    const search = given.map(([name, value]) => `${name}=${encoded(String(value))}`).join('&')
    const url = search === '' ? path : `${path}?${search}`
    const response = await this.#call({ method, url, body: body === undefined ? '' : JSON.stringify(body) })
    const answer = parsed(response.body)
    if (response.status >= 300) throw errorOf(response.status, answer)
    return answer === undefined && response.body !== '' ? unexpected('JSON') : answer
  }

  async #list<T>(path: string, query: Query, isItem: (item: unknown) => item is T): Promise<T[]> {
    const items = new Map<string, T>()
    for (;;) {
      const offset = items.size
      const page = await this.request('GET', path, { ...query, ...(offset > 0 && { offset }) })
      if (!Array.isArray(page) || !page.every(isItem)) return unexpected('a list')
      for (const each of page) items.set(JSON.stringify(each), each)
      // A registry without pages repeats the whole list.
      if (page.length < PAGE_MIN || items.size === offset) return [...items.values()]
    }
  }
}

/** encodeURIComponent throws for half of a surrogate pair. */
const encoded = (text: string): string => encodeURIComponent(text.replace(/\p{Surrogate}/gu, '\uFFFD'))
const pathOf = (subject: string): string => `/subjects/${encoded(subject)}`
const scoped = (route: string, scope: Scope): string => (scope === null ? `/${route}` : `/${route}/${encoded(scope)}`)

const isText = (value: unknown): value is string => typeof value === 'string'
const isInteger = (value: unknown): value is number => Number.isSafeInteger(value)

export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function unexpected(wanted: string): never {
  throw new MoldauError('ERR_MALFORMED', `expected ${wanted} from the schema registry, but found something else`)
}

function errorOf(status: number, answer: unknown): RegistryError {
  const { error_code: code, message } = isRecord(answer) ? answer : ({} as Record<string, unknown>)
  const text = isText(message) && message !== '' ? message : `the schema registry responded with the status ${status}`
  return new RegistryError(status, isInteger(code) ? code : status, text)
}

/** Old registries refuse the fields that they do not know, so defaults are left out. */
function sent({ schemaType, schema, references, metadata, ruleSet }: SchemaBody): object {
  return {
    schema,
    ...(schemaType !== 'AVRO' && { schemaType }),
    ...(references.length > 0 && { references }),
    metadata,
    ruleSet
  }
}

function bodyOf(answer: unknown): SchemaBody {
  if (!isRecord(answer) || !isText(answer.schema)) return unexpected('a schema')
  const { schema, metadata, ruleSet } = answer
  const schemaType = SCHEMA_TYPES.find(each => each === (answer.schemaType ?? 'AVRO'))
  if (schemaType === undefined) return unexpected(`one of the types ${SCHEMA_TYPES.join(', ')}`)
  const listed = answer.references ?? []
  const references = (Array.isArray(listed) ? listed : [null]).map(each => {
    const isReference = isRecord(each) && isText(each.name) && isText(each.subject) && isInteger(each.version)
    if (!isReference) return unexpected('references with name, subject and version')
    return { name: each.name, subject: each.subject, version: each.version } as Reference
  })
  return {
    schemaType,
    schema,
    references,
    ...(isRecord(metadata) && { metadata }),
    ...(isRecord(ruleSet) && { ruleSet })
  }
}

/** Throws ERR_MALFORMED. */
export function versionOf(answer: unknown): Version {
  const body = bodyOf(answer)
  const { subject, version, id, guid } = answer as Record<string, unknown>
  if (!isText(subject) || !isInteger(version) || !isInteger(id)) return unexpected('a subject, a version and an id')
  return { subject, version, id, ...(isText(guid) && { guid }), ...body }
}

function configOf(answer: unknown): Config {
  if (!isRecord(answer)) return unexpected('a config')
  const { compatibilityLevel, ...others } = answer
  const set = Object.entries(others).filter(([, value]) => value !== null)
  return { ...(isText(compatibilityLevel) && { compatibility: compatibilityLevel }), ...Object.fromEntries(set) }
}

function modeOf(answer: unknown): string | null {
  return isRecord(answer) && isText(answer.mode) ? answer.mode : null
}
