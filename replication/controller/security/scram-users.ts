// Decides changes of SCRAM credentials (KIP-554; ScramControlManager.java). The change for each user succeeds or fails
// separately.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import {
  credentialOf,
  MAX_ITERATIONS,
  MIN_ITERATIONS,
  SCRAM,
  type ScramMechanism,
  scramMechanismOf
} from '../../../protocol/scram.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { DraftOfType, MetadataRecord } from '../../metadata/records.ts'
import { type Decision, DONE, type Outcome, RECORDS_MAX, recordFor, refused } from '../decision.ts'
import { LEVEL_WITH_SCRAM } from '../features/features.ts'

type Request = RequestOf<typeof alterUserScramCredentials>
type Change = Request['deletions'][number] | Request['upsertions'][number]

const SALT_BYTES_MAX = 1024

export function decideAlterUsers(
  image: MetadataImage,
  { deletions, upsertions }: Request
): Decision<(Outcome & { user: string })[]> {
  /** The requested change for each user name; null if the request has more than one change for that user. */
  const changes = new Map<string, Change | null>()
  for (const each of [...deletions, ...upsertions]) changes.set(each.name, changes.has(each.name) ? null : each)
  const tooMany = refused(ErrorCode.POLICY_VIOLATION, `A request can change at most ${RECORDS_MAX} users.`)
  const records: MetadataRecord[] = []
  const revoked = new Set<string>()
  const response = [...changes].map(([user, change]) => {
    const result = changes.size > RECORDS_MAX ? tooMany : recordOf(image, change)
    if ('errorCode' in result) return { user, ...result }
    records.push(result)
    if (change !== null && endsPassword(image, change)) revoked.add(`User:${user}`)
    return { user, ...DONE }
  })
  // Whoever knew the password could create tokens with it, also for other owners.
  for (const token of image.delegationTokens.values()) {
    if (revoked.has(token.owner) || revoked.has(token.requester))
      records.push(recordFor(image)('RemoveDelegationTokenRecord', token))
  }
  return { records, response }
}

/** Whether a valid change replaces a credential by another one, or deletes the user's last credential. */
function endsPassword({ scramCredentials }: MetadataImage, change: Change): boolean {
  const { name, mechanism: id } = change
  if (!('salt' in change))
    return Object.values(SCRAM).every(each => each.id === id || !scramCredentials.has(`${each.id} ${name}`))
  const mechanism = scramMechanismOf(id) as ScramMechanism
  const { storedKey } = credentialOf(mechanism, change.saltedPassword, change.salt, change.iterations)
  return scramCredentials.get(`${id} ${name}`)?.storedKey.equals(storedKey) === false
}

function recordOf(image: MetadataImage, change: Change | null): MetadataRecord | Outcome {
  if (image.metadataVersion < LEVEL_WITH_SCRAM) {
    return refused(ErrorCode.UNSUPPORTED_VERSION, `SCRAM users need metadata.version ${LEVEL_WITH_SCRAM} or higher.`)
  }
  if (change === null) return refused(ErrorCode.DUPLICATE_RESOURCE, 'The request changes this user more than once.')
  const { name, mechanism: id } = change
  const mechanism = scramMechanismOf(id)
  if (name === '') return refused(ErrorCode.UNACCEPTABLE_CREDENTIAL, 'The user name is empty.')
  if (mechanism === undefined) return refused(ErrorCode.UNSUPPORTED_SASL_MECHANISM, `${id} is not a SCRAM mechanism.`)
  if (!('salt' in change)) {
    if (image.scramCredentials.has(`${id} ${name}`)) return recordFor(image)('RemoveUserScramCredentialRecord', change)
    return refused(ErrorCode.RESOURCE_NOT_FOUND, `The user has no credential for ${mechanism}.`)
  }
  const refusal = credentialRefusal(mechanism, change)
  if (refusal !== null) return refused(ErrorCode.UNACCEPTABLE_CREDENTIAL, refusal)
  const credential = credentialOf(mechanism, change.saltedPassword, change.salt, change.iterations)
  return recordFor(image)('UserScramCredentialRecord', { name, mechanism: id, ...credential })
}

/** Validates a credential; returns the error, or null. `saltedPassword` is null if the caller has not computed it
 *  yet. */
export function credentialRefusal(
  mechanism: ScramMechanism,
  { salt, iterations, saltedPassword }: { salt: Buffer; iterations: number; saltedPassword: Buffer | null }
): string | null {
  const { keyBytes } = SCRAM[mechanism]
  if (!Number.isInteger(iterations) || iterations < MIN_ITERATIONS || iterations > MAX_ITERATIONS) {
    return `iterations must be from ${MIN_ITERATIONS} to ${MAX_ITERATIONS}`
  }
  if (salt.length === 0 || salt.length > SALT_BYTES_MAX) return `the salt must have 1 to ${SALT_BYTES_MAX} bytes`
  return (saltedPassword?.length ?? keyBytes) === keyBytes ? null : `the salted password must have ${keyBytes} bytes`
}

/** Creates the initial users, but only if the cluster has no users yet. Otherwise a restart would bring back a deleted
 *  user or an old password. The response lists the given users that still do not exist. */
export function decideFirstUsers(
  image: MetadataImage,
  users: readonly DraftOfType<'UserScramCredentialRecord'>[]
): Decision<string[]> {
  const { scramCredentials } = image
  if (scramCredentials.size === 0 && image.metadataVersion >= LEVEL_WITH_SCRAM)
    return { records: users.map(user => recordFor(image)('UserScramCredentialRecord', user)), response: [] }
  const missing = users.filter(({ mechanism, name }) => !scramCredentials.has(`${mechanism} ${name}`))
  return { records: [], response: missing.map(({ name = '' }) => name) }
}
