// The part of kafka-configs for users, clients and addresses: quotas and SCRAM credentials.
import { MoldauError } from '../../protocol/failure.ts'
import { MIN_ITERATIONS, SCRAM_MECHANISMS, type ScramMechanism } from '../../protocol/scram.ts'
import { printLine } from '../commands/base/print.ts'
import { keepingAdministrator } from '../operations/last-administrator.ts'
import { alterQuota, listQuotas, type QuotaEntity } from '../operations/requests/quotas.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { deleteCredentials, listUsers, setCredential } from '../operations/requests/users.ts'
import { refuse } from './flags.ts'

export interface Entity {
  readonly type: string
  /** Null for the default entity, and undefined for all entities of the type. */
  readonly name: string | null | undefined
}

export interface Changes {
  readonly set: ReadonlyMap<string, string>
  readonly unset: readonly string[]
}

const CREDENTIAL =
  /^(?:iterations=(?<before>\d{1,9}),\s*)?password=(?<password>.+?)(?:,\s*iterations=(?<after>\d{1,9}))?$/s
const TITLES = { user: 'user-principal', 'client-id': 'client-id', ip: 'ip' } as const

const isMechanism = (key: string): key is ScramMechanism => SCRAM_MECHANISMS.some(each => each === key)
const quotaTypeOf = ({ type }: Entity) => (type === 'client' ? 'client-id' : type) as keyof QuotaEntity

export async function alterClient(remote: Remote, entities: readonly Entity[], { set, unset }: Changes): Promise<void> {
  const limits = Object.fromEntries([
    ...[...set].filter(([key]) => !isMechanism(key)).map(([key, text]) => [key, limitOf(key, text)]),
    ...unset.filter(key => !isMechanism(key)).map(key => [key, null])
  ])
  const credentials = [...set.keys()].filter(isMechanism).map(key => credentialOf(key, set.get(key) ?? ''))
  const deleted = unset.filter(isMechanism)
  if (credentials.length + deleted.length > 0) {
    const [first, second] = entities
    const user = (first?.type === 'user' && second === undefined && first.name) || refuse('a password needs one user')
    for (const { mechanism, password, iterations } of credentials) {
      await setCredential(remote, user, mechanism, password, iterations)
    }
    if (deleted.length > 0 && !(await removeCredentials(remote, user, deleted))) {
      throw new MoldauError('ERR_UNKNOWN_NAME', `user ${user} has no credential for ${deleted.join(' or ')}`)
    }
  }
  if (Object.keys(limits).length === 0) return
  await alterQuota(remote, Object.fromEntries(entities.map(each => [quotaTypeOf(each), each.name])), limits)
}

async function removeCredentials(remote: Remote, name: string, deleted: readonly ScramMechanism[]): Promise<boolean> {
  const [user] = await listUsers(remote, [name])
  const deletedUser = user?.credentials.every(each => deleted.includes(each.mechanism)) ? name : undefined
  return await keepingAdministrator(remote, { deletedUser }, () => deleteCredentials(remote, name, deleted))
}

function limitOf(key: string, text: string): number {
  return text !== '' && Number.isFinite(Number(text)) ? Number(text) : refuse(`the value of ${key} is not a number`)
}

function credentialOf(mechanism: ScramMechanism, text: string) {
  const { before, after, password } = CREDENTIAL.exec(text)?.groups ?? {}
  if (password === undefined) return refuse(`write ${mechanism}=[iterations=N,password=SECRET]`)
  const iterations = Number(before ?? after ?? MIN_ITERATIONS)
  return iterations < MIN_ITERATIONS
    ? refuse(`iterations must be at least ${MIN_ITERATIONS}`)
    : { mechanism, password, iterations }
}

export async function describeClients(remote: Remote, entities: readonly Entity[]): Promise<void> {
  for (const { entity, limits } of await listQuotas(remote)) {
    const isNamed = (each: Entity): boolean => {
      const name = entity[quotaTypeOf(each)]
      return name !== undefined && (each.name === undefined || each.name === name)
    }
    if (Object.keys(entity).length !== entities.length || !entities.every(isNamed)) continue
    const values = Object.entries(limits).map(
      ([key, value]) => `${key}=${Number.isInteger(value) ? `${value}.0` : value}`
    )
    printLine(`Quota configs for ${quotaTitle(entity)} are ${values.join(', ')}`)
  }
  const [first, second] = entities
  if (first?.type !== 'user' || first.name === null || second !== undefined) return
  for (const { name, credentials } of await listUsers(remote, first.name === undefined ? null : [first.name])) {
    const texts = credentials.map(each => `${each.mechanism}=iterations=${each.iterations}`)
    printLine(`SCRAM credential configs for user-principal '${name}' are ${texts.join(', ')}`)
  }
}

function quotaTitle(entity: QuotaEntity): string {
  return (Object.keys(TITLES) as (keyof QuotaEntity)[])
    .filter(type => entity[type] !== undefined)
    .map(type => (entity[type] === null ? `the default ${TITLES[type]}` : `${TITLES[type]} '${entity[type]}'`))
    .join(', ')
}
