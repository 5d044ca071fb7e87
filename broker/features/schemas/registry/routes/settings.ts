// Reads and changes the config and the mode of a subject, of a context, or of the whole registry.
import { type Config, configIn, modeIn } from '../config.ts'
import { checkRuleNames } from '../content.ts'
import { noSubject, notPermitted, RegistryError } from '../errors.ts'
import type { Change } from '../records.ts'
import { checkName } from '../request.ts'
import { isContextScope, isInScope } from '../subjects.ts'
import { removalsOf, requireUnreferenced } from './deletion.ts'
import { configOf, type Decision, requireWritable, respond, type Situation } from './situation.ts'

/** Every client may read the settings of a context, because they hold for its subjects. */
function scopeToRead({ request, permissions }: Situation, name: string): string {
  const scope = request.qualify(name)
  if (!isContextScope(scope)) permissions.require('DESCRIBE', scope)
  return scope
}

function scopeToChange({ request, permissions }: Situation, name: string): string {
  const scope = request.qualify(name)
  checkName(scope)
  permissions.require('ALTER_CONFIGS', scope)
  return scope
}

export function getConfig(situation: Situation, name = ''): Decision {
  const scope = scopeToRead(situation, name)
  const inherited = configOf(situation, scope)
  if (name === '' || scope === '' || situation.request.flag('defaultToGlobal')) return respond(inherited)
  const own = situation.state.configs.get(scope)
  if (own !== undefined) return respond({ compatibilityLevel: inherited.compatibilityLevel, ...own })
  throw new RegistryError(40408, `Subject '${scope}' does not have subject-level compatibility configured`)
}

export function putConfig(situation: Situation, name = ''): Decision {
  const { request, state, permissions } = situation
  const { fields } = request
  const given = configIn({ ...fields, compatibilityLevel: fields.compatibility ?? fields.compatibilityLevel })
  checkRuleNames(given.defaultRuleSet)
  checkRuleNames(given.overrideRuleSet)
  const { compatibilityLevel, ...others } = given
  const response = { compatibility: compatibilityLevel, ...others }
  // The kafkajs client sets the level of each subject that it creates. A producer may do that if it changes nothing.
  const named = request.qualify(name)
  const isSame =
    Object.keys(others).length === 0 && compatibilityLevel === configOf(situation, named).compatibilityLevel
  if (isSame && !permissions.has('ALTER_CONFIGS', named) && permissions.has('WRITE', named)) return respond(response)
  const scope = scopeToChange(situation, name)
  requireWritable(situation, scope)
  const config: Config = { ...state.configs.get(scope), ...given }
  const isChanged = JSON.stringify(configIn({ ...config })) !== JSON.stringify(state.configs.get(scope) ?? {})
  return respond(response, isChanged ? [{ kind: 'config', scope, config }] : [])
}

export function deleteConfig(situation: Situation, name = ''): Decision {
  const scope = scopeToChange(situation, name)
  const own = situation.state.configs.get(scope)
  if (own === undefined && name !== '') throw noSubject(scope)
  requireWritable(situation, scope)
  const { compatibilityLevel } = configOf(situation, scope)
  return respond({ compatibilityLevel, ...own }, own ? [{ kind: 'config', scope, config: null }] : [])
}

export function getMode(situation: Situation, name = ''): Decision {
  const { request, state } = situation
  const scope = scopeToRead(situation, name)
  if (name === '' || scope === '' || request.flag('defaultToGlobal') || state.modes.has(scope)) {
    return respond({ mode: state.modeFor(scope) })
  }
  throw new RegistryError(40409, `Subject '${scope}' does not have subject-level mode configured`)
}

export function putMode(situation: Situation, name = ''): Decision {
  const { request, state } = situation
  const scope = scopeToChange(situation, name)
  const mode = modeIn(request.fields.mode)
  const isEntering = mode === 'IMPORT' && state.modeFor(scope) !== 'IMPORT' && !request.flag('force')
  const removals = isEntering ? removalsForImport(situation, scope) : []
  return respond({ mode }, state.modes.get(scope) === mode ? [] : [...removals, { kind: 'mode', scope, mode }])
}

/** Soft-deleted versions would hold ids and numbers that the import may need. */
function removalsForImport(situation: Situation, scope: string): Change[] {
  const { state, permissions } = situation
  const subjects = [...state.subjects].filter(each => isInScope(each, scope))
  if (subjects.some(each => state.latest(each))) {
    throw notPermitted('Cannot import since found existing subjects; force=true keeps them and imports beside them')
  }
  for (const each of subjects) permissions.require('DELETE', each)
  const versions = subjects.flatMap(each => state.versionsOf(each))
  requireUnreferenced(situation, versions, true)
  return removalsOf(situation, versions)
}

export function deleteMode(situation: Situation, name = ''): Decision {
  const { request, state } = situation
  const scope = scopeToChange(situation, name)
  const isRecursive = request.flag('recursive')
  if (!state.modes.has(scope) && name !== '' && !isRecursive) throw noSubject(scope)
  const scopes = [...state.modes.keys()].filter(each => (isRecursive ? isInScope(each, scope) : each === scope))
  return respond(
    { mode: state.modes.get(scope) ?? state.modeFor(scope) },
    scopes.map(each => ({ kind: 'mode', scope: each, mode: null }))
  )
}
