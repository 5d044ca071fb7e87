// What the log shows of the registry's changes. It has no texts of schemas, metadata or rules, which can contain secrets.
import type { Change as Logged, Result } from '../../audit/audit-log.ts'
import type { RegistryResponse } from './registry/calls.ts'
import type { Config } from './registry/config.ts'
import type { Change } from './registry/records.ts'

const ofSubject = (action: string, name: string, details?: object): Logged => ({
  resource: 'subject',
  name: name || '<default>',
  action,
  details
})

/** Returns null for the registry's own bookkeeping. */
export function loggedChangeOf(change: Change): Logged | null {
  switch (change.kind) {
    case 'version': {
      const { subject, version, id, schemaType, deleted } = change.version
      return ofSubject(deleted ? 'delete-version' : 'register', subject, { version, id, schemaType })
    }
    case 'remove-version':
      return ofSubject('delete-version-permanently', change.subject, { version: change.version })
    case 'delete-subject':
      return ofSubject('delete', change.subject)
    case 'config':
      return ofSubject('replace-settings', change.scope, { set: shownConfig(change.config ?? {}) })
    case 'mode':
      return ofSubject('set-mode', change.scope, { mode: change.mode })
    case 'context':
      return { resource: 'schema-context', name: change.context, action: change.exists ? 'create' : 'delete' }
    case 'clear':
    case 'highest-id':
      return null
  }
}

function shownConfig(config: Config): object {
  return Object.fromEntries(
    Object.entries(config).map(([key, value]) => [key, typeof value === 'object' ? '[hidden]' : value])
  )
}

/** For a request whose changes were about to be written. Returns null if they were refused. */
export function resultOfWrite({ status }: RegistryResponse): Result | null {
  if (status < 300) return { outcome: 'done' }
  return status < 500 ? null : { outcome: 'unknown', why: `HTTP ${status}` }
}
