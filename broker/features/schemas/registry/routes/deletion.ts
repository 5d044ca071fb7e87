// Deletes versions, subjects and contexts. A soft deletion hides a version, and a permanent one removes it.
import { noSubject, noVersion, RegistryError } from '../errors.ts'
import type { Change, Version } from '../records.ts'
import { contextIn, LATEST, versionIn } from '../request.ts'
import { contextOf, DEFAULT_CONTEXT, scopeOf } from '../subjects.ts'
import { type Decision, findVersion, requireWritable, respond, type Situation, subjectIn } from './situation.ts'

const PERMANENTLY = 'Set permanent=true to delete permanently'
const SOFT_FIRST = 'was not deleted first before being permanently deleted'

function subjectToDelete(situation: Situation, name: string): string {
  const subject = subjectIn(situation, name)
  situation.permissions.require('DELETE', subject)
  if (situation.state.versionsOf(subject).length === 0) throw noSubject(subject)
  return subject
}

/** A soft-deleted referrer can still be read by its id, so it needs its references to exist. */
export function requireUnreferenced({ state }: Situation, versions: readonly Version[], isPermanent: boolean): void {
  const deleted = new Set(versions)
  for (const each of versions) {
    const referrer = [...state.referrersOf(each)].find(by => !deleted.has(by) && (isPermanent || !by.deleted))
    if (referrer === undefined) continue
    const key = `{magic=1,keytype=SCHEMA,subject=${each.subject},version=${each.version}}`
    throw new RegistryError(42206, `One or more references exist to the schema ${key}.`)
  }
}

/** The highest id comes first, because compaction removes the records from which it could be derived. */
export function removalsOf({ state }: Situation, versions: readonly Version[]): Change[] {
  const contexts = new Set(versions.map(each => contextOf(each.subject)))
  return [
    ...[...contexts].map((context): Change => ({ kind: 'highest-id', context, id: state.highestId(context) })),
    ...versions.map(({ subject, version }): Change => ({ kind: 'remove-version', subject, version })).reverse()
  ]
}

/** The config and the mode of a subject end with its last version. */
function settingRemovals({ state }: Situation, scope: string): Change[] {
  const changes: Change[] = []
  if (state.configs.has(scope)) changes.push({ kind: 'config', scope, config: null })
  if (state.modes.has(scope)) changes.push({ kind: 'mode', scope, mode: null })
  return changes
}

export function deleteSubject(situation: Situation, name: string): Decision {
  const { request, state } = situation
  const subject = subjectToDelete(situation, name)
  const all = state.versionsOf(subject)
  const live = all.filter(each => !each.deleted)
  const isPermanent = request.flag('permanent')
  if (!isPermanent && live.length === 0) {
    throw new RegistryError(40404, `Subject '${subject}' was soft deleted.${PERMANENTLY}`)
  }
  requireWritable(situation, subject)
  if (isPermanent && live.length > 0) throw new RegistryError(40405, `Subject '${subject}' ${SOFT_FIRST}`)
  const versions = isPermanent ? all : live
  requireUnreferenced(situation, versions, isPermanent)
  // The record covers the soft-deleted versions too, because compaction drops the one that has deleted them.
  const changes: Change[] = isPermanent
    ? [...removalsOf(situation, all), ...settingRemovals(situation, subject)]
    : [{ kind: 'delete-subject', subject, version: (all.at(-1) as Version).version }]
  return respond(
    versions.map(each => each.version),
    changes
  )
}

export function deleteVersion(situation: Situation, name: string, versionText: string): Decision {
  const { request, state } = situation
  const number = versionIn(versionText)
  const subject = subjectToDelete(situation, name)
  const isPermanent = request.flag('permanent')
  const version = findVersion(state, subject, number, isPermanent || number !== LATEST)
  if (version === null) throw number === LATEST ? noSubject(subject) : noVersion(number)
  const named = `Subject '${subject}' Version ${version.version}`
  if (version.deleted && !isPermanent) throw new RegistryError(40406, `${named} was soft deleted.${PERMANENTLY}`)
  requireWritable(situation, subject)
  if (!version.deleted && isPermanent) throw new RegistryError(40407, `${named} ${SOFT_FIRST}`)
  requireUnreferenced(situation, [version], isPermanent)
  if (!isPermanent) return respond(version.version, [{ kind: 'version', version: { ...version, deleted: true } }])
  const settings = state.versionsOf(subject).length === 1 ? settingRemovals(situation, subject) : []
  return respond(version.version, [...removalsOf(situation, [version]), ...settings])
}

export function deleteContext(situation: Situation, name: string): Decision {
  const { state, permissions } = situation
  const context = contextIn(name)
  permissions.require('ALTER_CONFIGS', scopeOf(context))
  if (context === DEFAULT_CONTEXT) throw new RegistryError(42205, 'The default context cannot be deleted')
  if ([...state.subjects].some(each => contextOf(each) === context)) {
    throw new RegistryError(42211, `The specified context '${context}' is not empty.`)
  }
  return { changes: state.contexts.has(context) ? [{ kind: 'context', context, exists: false }] : [], body: '' }
}
