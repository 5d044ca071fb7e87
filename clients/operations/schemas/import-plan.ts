// What an import has to change so that a registry has the given contents. It only adds: whatever else the registry has
// stays, and an id or a version that means something else there is a conflict.
import { isDeepStrictEqual } from 'node:util'
import { contextOf, qualify } from '../../../broker/features/schemas/registry/subjects.ts'
import type { Config, Scope, SubjectVersion } from './client.ts'
import type { Contents, HighestId, StoredVersion } from './contents.ts'

export interface ImportPlan {
  /** Each after those that it refers to, and after the earlier versions of its subject. */
  readonly added: readonly StoredVersion[]
  /** To be soft-deleted, each before those that it refers to. */
  readonly deleted: readonly StoredVersion[]
  readonly configs: readonly { readonly scope: Scope; readonly config: Config }[]
  readonly modes: readonly { readonly scope: Scope; readonly mode: string }[]
  /** Subjects that stay in the mode IMPORT although the contents do not ask for it, as after an import that was killed. */
  readonly leftInImport: readonly string[]
  /** The ids up to these must not be given to new schemas. */
  readonly reserved: readonly HighestId[]
  readonly conflicts: readonly string[]
  /** Pairs with one id and different texts. They are conflicts unless the registry has only printed the text anew. */
  readonly doubts: readonly (readonly [wanted: StoredVersion, present: StoredVersion])[]
}

const placeOf = ({ subject, version }: SubjectVersion): string => `${subject} version ${version}`
const idOf = ({ subject, id }: StoredVersion): string => `${contextOf(subject)} ${id}`

export function conflictOfIds(wanted: StoredVersion, present: StoredVersion): string {
  return `${placeOf(wanted)} has the id ${wanted.id}, which here is that of another schema (${placeOf(present)})`
}

export function planImport(wanted: Contents, present: Contents): ImportPlan {
  const byPlace = new Map(present.versions.map(each => [placeOf(each), each]))
  const byId = new Map(present.versions.map(each => [idOf(each), each]))
  const conflicts: string[] = []
  const doubts: [StoredVersion, StoredVersion][] = []
  const ordered = inOrderOfReferences(wanted.versions)
  for (const each of ordered) {
    const samePlace = byPlace.get(placeOf(each))
    const sameId = byId.get(idOf(each))
    if (samePlace !== undefined && samePlace.id !== each.id) {
      conflicts.push(`${placeOf(each)} has the id ${each.id}, but here it has the id ${samePlace.id}`)
    } else if (sameId !== undefined && !isDeepStrictEqual(identityOf(each), identityOf(sameId))) {
      conflicts.push(conflictOfIds(each, sameId))
    } else if (sameId !== undefined && sameId.schema !== each.schema) doubts.push([each, sameId])
  }
  const settings = new Map(present.settings.map(each => [each.scope, each]))
  const withMode = new Set(wanted.settings.filter(each => each.mode !== null).map(each => each.scope))
  const hasConfig = (scope: Scope, config: Config): boolean =>
    Object.entries(config).every(([name, value]) => isDeepStrictEqual(settings.get(scope)?.config?.[name], value))
  return {
    added: ordered.filter(each => !byPlace.has(placeOf(each))),
    deleted: ordered.filter(each => each.deleted && !byPlace.get(placeOf(each))?.deleted).reverse(),
    configs: wanted.settings.flatMap(({ scope, config }) =>
      config === null || hasConfig(scope, config) ? [] : [{ scope, config }]
    ),
    modes: wanted.settings.flatMap(({ scope, mode }) =>
      mode === null || settings.get(scope)?.mode === mode ? [] : [{ scope, mode }]
    ),
    leftInImport: [...new Set(ordered.map(each => each.subject))].filter(
      each => settings.get(each)?.mode === 'IMPORT' && !withMode.has(each)
    ),
    reserved: wanted.highestIds.filter(each => !hasReached(present, each)),
    conflicts,
    doubts
  }
}

function hasReached({ versions, highestIds }: Contents, { context, id }: HighestId): boolean {
  return (
    highestIds.some(each => each.context === context && each.id >= id) ||
    versions.some(each => contextOf(each.subject) === context && each.id >= id)
  )
}

/** The versions that the contents refer to and lack. A registry lists only the subjects that the user has a permission for. */
export function missingReferences({ versions }: Contents): readonly string[] {
  const present = new Set(versions.map(placeOf))
  return [...new Set(versions.flatMap(referencesOf))].filter(each => !present.has(each))
}

function referencesOf({ subject, references }: StoredVersion): readonly string[] {
  return references.map(each => placeOf({ ...each, subject: qualify(each.subject, contextOf(subject)) }))
}

function identityOf(version: StoredVersion): unknown {
  return [version.schemaType, referencesOf(version).toSorted()]
}

/** Without recursion, because a subject may have many thousands of versions. */
function inOrderOfReferences(versions: readonly StoredVersion[]): readonly StoredVersion[] {
  const byPlace = new Map(versions.map(each => [placeOf(each), each]))
  const earlier = new Map<StoredVersion, StoredVersion | undefined>()
  const last = new Map<string, StoredVersion>()
  for (const each of [...byPlace.values()].sort((a, b) => a.version - b.version)) {
    earlier.set(each, last.get(each.subject))
    last.set(each.subject, each)
  }
  const seen = new Set<StoredVersion>()
  const ordered = new Set<StoredVersion>()
  const open = [...byPlace.values()].sort((a, b) => b.id - a.id)
  for (let next = open.at(-1); next !== undefined; next = open.at(-1)) {
    if (seen.has(next)) {
      ordered.add(open.pop() as StoredVersion)
      continue
    }
    seen.add(next)
    const needed = [earlier.get(next), ...referencesOf(next).map(each => byPlace.get(each))]
    for (const each of needed) if (each !== undefined && !seen.has(each)) open.push(each)
  }
  return [...ordered]
}
