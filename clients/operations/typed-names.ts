// Refuses names in ACLs, quotas and users that a broker accepts, but that would not match what the user means. Pure.
import { WILDCARD } from '../../protocol/acls.ts'
import { MoldauError } from '../../protocol/failure.ts'
import type { NamedAcl } from './requests/acls.ts'

/** Copying a name often takes a space or an invisible character along. */
const PADDED = /^[\s\p{Cf}]|[\s\p{Cf}]$/u

export function checkUnpadded(name: string): void {
  if (!PADDED.test(name)) return
  throw new MoldauError('ERR_USAGE', `'${name}' begins or ends with a space or an invisible character; remove it`)
}

export function checkAclNames(acl: Pick<NamedAcl, 'principal' | 'resourceType' | 'resourceName'>): void {
  const { principal, resourceType, resourceName } = acl
  checkUnpadded(principal.replace(/^\w+:/, ''))
  checkUnpadded(resourceType === 'USER' ? resourceName.replace(/^\w+:/, '') : resourceName)
  if (resourceType !== 'TOPIC' || resourceName === WILDCARD || /^[\w.-]+$/.test(resourceName)) return
  const rule = "a topic's name has only a-z, A-Z, 0-9, '.', '_' and '-'"
  throw new MoldauError('ERR_USAGE', `'${resourceName}' would match no topic: ${rule}`)
}
