// All that a registry holds, as `moldau schema export` writes it and `import` reads it.

import {
  contextOf,
  DEFAULT_CONTEXT,
  GLOBAL_SCOPE,
  scopeOf
} from '../../../broker/features/schemas/registry/subjects.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { severalAtOnce } from '../../../storage/files/limiter.ts'
import {
  type Config,
  isRecord,
  type RegistryClient,
  type Scope,
  unlessMissing,
  type Version,
  versionOf
} from './client.ts'

export interface StoredVersion extends Version {
  readonly deleted: boolean
}

/** What is set for one scope. */
export interface Settings {
  readonly scope: Scope
  readonly config: Config | null
  readonly mode: string | null
}

export interface HighestId {
  readonly context: string
  readonly id: number
}

export interface Contents {
  readonly versions: readonly StoredVersion[]
  readonly settings: readonly Settings[]
  /** Of the contexts in which no version has that id, as after a permanent deletion. */
  readonly highestIds: readonly HighestId[]
}

const FORMAT = 'moldau-schemas-1'
const REQUESTS_AT_ONCE = 8

/** Reads something of each item from a registry, with few requests at a time. Keeps the order of `items`. */
export function readEach<T, R>(items: readonly T[], read: (item: T) => Promise<R>): Promise<R[]> {
  return severalAtOnce(REQUESTS_AT_ONCE, items, read, { rejectsAtOnce: true })
}

/** No route lists the subjects that have a config or mode but no version, so only those in `further` are read. */
export async function contentsOf(client: RegistryClient, further: readonly Scope[] = []): Promise<Contents> {
  const subjects = await client.subjects({ deleted: true })
  const places = await readEach(subjects, async subject => {
    const all = (await unlessMissing(client.versions(subject, { deleted: true }))) ?? []
    const live = new Set(await unlessMissing(client.versions(subject)))
    return all.map(version => ({ subject, version, deleted: !live.has(version) }))
  })
  const versions = await readEach(places.flat(), async ({ subject, version, deleted }) => {
    const found = await unlessMissing(client.version(subject, version, { deleted: true }))
    return found === null ? [] : [{ ...found, subject, deleted }]
  })
  const contexts = (await unlessUnknown(client.contexts())) ?? []
  const named = contexts.filter(each => each !== DEFAULT_CONTEXT).map(scopeOf)
  const scopes = new Set([null, ...(contexts.length > 0 ? [GLOBAL_SCOPE] : []), ...named, ...subjects, ...further])
  const settings = await readEach([...scopes], async scope => {
    return { scope, config: await unlessUnknown(client.config(scope)), mode: await unlessUnknown(client.mode(scope)) }
  })
  return {
    versions: versions.flat(),
    settings: settings.filter(each => each.config !== null || each.mode !== null),
    highestIds: await highestIdsOf(client, versions.flat())
  }
}

async function highestIdsOf(client: RegistryClient, versions: readonly Version[]): Promise<HighestId[]> {
  const newest = new Map(versions.toSorted((a, b) => a.id - b.id).map(each => [contextOf(each.subject), each]))
  const found = await readEach([...newest], async ([context, version]) => {
    const id = await unlessUnknown(client.highestId(version))
    return id !== null && id > version.id ? [{ context, id }] : []
  })
  return found.flat()
}

/** Null if the registry lacks the route: some have no contexts or modes. */
export function unlessUnknown<T>(answer: Promise<T>): Promise<T | null> {
  return unlessMissing(answer, [404, 405, 421, 422, 501])
}

/** JSON with one line for each version, so that two exports can be compared. */
export function contentsText({ versions, settings, highestIds }: Contents): string {
  const list = (items: readonly object[]): string =>
    `[${items.map(each => `\n    ${JSON.stringify(each)}`).join(',')}\n  ]`
  const ids = highestIds.length > 0 ? `\n  "highestIds": ${list(highestIds)},` : ''
  return `{\n  "format": "${FORMAT}",${ids}\n  "settings": ${list(settings)},\n  "versions": ${list(versions)}\n}`
}

/** Throws ERR_MALFORMED. */
export function parseContents(text: string, title: string): Contents {
  const refuse = (why: string): never => {
    throw new MoldauError('ERR_MALFORMED', `${title}: ${why}`)
  }
  let all: unknown
  try {
    all = JSON.parse(text)
  } catch (error) {
    refuse(`it is not valid JSON, or not complete (${(error as Error).message.replace(/\s+/g, ' ')})`)
  }
  if (!isRecord(all) || all.format !== FORMAT || !Array.isArray(all.versions) || !Array.isArray(all.settings)) {
    return refuse(
      "it was not written by 'moldau schema export'; for the file of one schema, use 'moldau schema register'"
    )
  }
  const versions = all.versions.map((each, index): StoredVersion => {
    try {
      return { ...versionOf(each), deleted: each.deleted === true }
    } catch (error) {
      if (!isFailure(error)) throw error
      return refuse(`entry ${index + 1} of "versions" needs a subject, a version, an id, a schema and a known type`)
    }
  })
  const settings = all.settings.map((each, index): Settings => {
    const { scope, config = null, mode = null } = each ?? {}
    const isValid =
      [scope, mode].every(one => one === null || typeof one === 'string') && (config === null || isRecord(config))
    return isValid
      ? { scope, config, mode }
      : refuse(`entry ${index + 1} of "settings" needs a scope, a config and a mode`)
  })
  const highestIds = all.highestIds ?? []
  if (Array.isArray(highestIds) && highestIds.every(isHighestId)) return { versions, settings, highestIds }
  return refuse('each entry of "highestIds" needs a context and an id')
}

const isHighestId = (value: unknown): value is HighestId =>
  isRecord(value) && typeof value.context === 'string' && Number.isInteger(value.id)
