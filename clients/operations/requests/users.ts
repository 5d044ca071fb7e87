// Lists, adds and deletes SCRAM users (KIP-554). A password is salted here, so it never reaches a broker.
import { randomBytes } from 'node:crypto'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { alterUserScramCredentials } from '../../../protocol/messages/alter-user-scram-credentials.ts'
import { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import type { RequestDraft } from '../../../protocol/schema.ts'
import {
  MIN_ITERATIONS,
  SCRAM,
  SCRAM_MECHANISMS,
  type ScramMechanism,
  saltPassword,
  scramMechanismOf
} from '../../../protocol/scram.ts'
import { type Remote, ResponseError } from './remote.ts'

export interface User {
  readonly name: string
  readonly credentials: readonly { readonly mechanism: ScramMechanism; readonly iterations: number }[]
}

export interface PasswordOptions {
  /** The default is both SCRAM mechanisms, so that the user can log in with whichever mechanism a listener offers. */
  readonly mechanisms?: readonly ScramMechanism[]
  readonly iterations?: number
}

const SALT_BYTES = 24

/** 128 random bits as digits and letters, which need no quotes in a shell, a URL or a settings file. */
export function generatePassword(): string {
  return randomBytes(16).toString('hex')
}

export async function salted(
  mechanism: ScramMechanism,
  password: string,
  iterations = MIN_ITERATIONS,
  salt: Buffer = randomBytes(SALT_BYTES)
) {
  return { salt, iterations, saltedPassword: await saltPassword(mechanism, password, salt, iterations) }
}

/** Returns all users ordered by name, or those of `names` that exist. */
export async function listUsers(remote: Remote, names: readonly string[] | null = null): Promise<User[]> {
  const request = { users: names?.map(name => ({ name })) ?? null }
  const results = await remote.persist(async () => {
    const response = await remote.any(describeUserScramCredentials, request)
    const existing = response.results.filter(each => each.errorCode !== ErrorCode.RESOURCE_NOT_FOUND)
    const failed = [response, ...existing].find(each => each.errorCode !== ErrorCode.NONE)
    if (failed !== undefined) throw new ResponseError(failed.errorCode, 'users', failed.errorMessage, 'DESCRIBE')
    return existing
  })
  return results
    .map(({ user, credentialInfos }) => ({
      name: user,
      credentials: credentialInfos
        .toSorted((a, b) => a.mechanism - b.mechanism)
        .flatMap(({ mechanism: id, iterations }) => {
          const mechanism = scramMechanismOf(id)
          return mechanism === undefined ? [] : [{ mechanism, iterations }]
        })
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Creates a user or replaces its password. Credentials for other mechanisms are deleted, because the old password would
 *  still work with them. */
export async function setPassword(
  remote: Remote,
  name: string,
  password: string,
  { mechanisms = SCRAM_MECHANISMS, iterations }: PasswordOptions = {}
): Promise<void> {
  if (password === '') throw new MoldauError('ERR_USAGE', 'the password is empty')
  const others = SCRAM_MECHANISMS.filter(each => !mechanisms.includes(each))
  for (const mechanism of ownLast(remote, name, [...mechanisms, ...others])) {
    if (others.includes(mechanism)) await deleteCredentials(remote, name, [mechanism])
    else await setCredential(remote, name, mechanism, password, iterations)
  }
}

/** A change of the credential with which this client logs in closes its connections. */
function ownLast({ network: { user } }: Remote, name: string, mechanisms: readonly ScramMechanism[]): ScramMechanism[] {
  const isOwn = (mechanism: string): boolean => user?.name === name && user.mechanism === mechanism
  return [...mechanisms.filter(each => !isOwn(each)), ...mechanisms.filter(isOwn)]
}

/** Sets the password for one mechanism. The user's credentials for other mechanisms remain. */
export async function setCredential(
  remote: Remote,
  name: string,
  mechanism: ScramMechanism,
  password: string,
  iterations?: number
): Promise<void> {
  const { id } = SCRAM[mechanism]
  // With the present salt, an unchanged password gives the same credential, so its sessions and tokens remain. Apache
  // Kafka does not tell the salt.
  const { results } = await remote.persist(() =>
    remote.any(describeUserScramCredentials, { users: [{ name }], wantsSalts: true })
  )
  const present = results[0]?.credentialInfos.find(each => each.mechanism === id && each.salt.length > 0)
  const credential = await salted(mechanism, password, iterations ?? present?.iterations, present?.salt)
  await alter(remote, { upsertions: [{ name, mechanism: id, ...credential }] })
}

/** Rejects with ERR_UNKNOWN_NAME if there is no such user. The ACLs and quotas of a deleted user remain. */
export async function deleteUser(remote: Remote, name: string): Promise<void> {
  if (await deleteCredentials(remote, name, SCRAM_MECHANISMS)) return
  throw new MoldauError('ERR_UNKNOWN_NAME', `there is no user '${name}'`)
}

/** Returns false if the user had none of the credentials. */
export async function deleteCredentials(
  remote: Remote,
  name: string,
  mechanisms: readonly ScramMechanism[]
): Promise<boolean> {
  let hasDeleted = false
  for (const mechanism of ownLast(remote, name, mechanisms)) {
    if (await alter(remote, { deletions: [{ name, mechanism: SCRAM[mechanism].id }] })) hasDeleted = true
  }
  return hasDeleted
}

/** Sends one change, because Kafka refuses two changes of a user in one request. Returns false if the credential to
 *  delete does not exist. */
function alter(remote: Remote, request: RequestDraft<typeof alterUserScramCredentials>): Promise<boolean> {
  return remote.persist(async () => {
    const { results } = await remote.any(alterUserScramCredentials, request)
    const failed = results.find(each => each.errorCode !== ErrorCode.NONE)
    if (failed === undefined) return true
    if (failed.errorCode === ErrorCode.RESOURCE_NOT_FOUND) return false
    throw new ResponseError(failed.errorCode, `user ${failed.user}`, failed.errorMessage, 'ALTER')
  })
}
