// The users of the secured cluster. They are no super users, so the ACLs apply to every request, also a forwarded one.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { Kafka } from 'kafkajs'
import { addAcls, type NamedAcl } from '../../../clients/operations/requests/acls.ts'
import { setPassword } from '../../../clients/operations/requests/users.ts'
import { eventually } from '../../harness/waiting.ts'
import { withRemote } from '../frame/health.ts'
import type { Started } from './cluster.ts'
import { GROUP, PARTITIONS } from './group.ts'
import { ALL_KINDS, type ClientConfig, TOPICS } from './producers.ts'
import { readStored } from './stored.ts'

type Permission = Pick<NamedAcl, 'operation' | 'resourceType' | 'resourceName'>

const READING: readonly Permission[] = [
  { operation: 'READ', resourceType: 'GROUP', resourceName: GROUP },
  ...TOPICS.map((resourceName): Permission => ({ operation: 'READ', resourceType: 'TOPIC', resourceName }))
]
const WRITING: readonly Permission[] = [
  ...ALL_KINDS.flatMap(each => each.options?.transactionalId ?? []).map(
    (resourceName): Permission => ({ operation: 'WRITE', resourceType: 'TRANSACTIONAL_ID', resourceName })
  ),
  ...TOPICS.map((resourceName): Permission => ({ operation: 'WRITE', resourceType: 'TOPIC', resourceName }))
]

/** Returns the configuration for the producers and the group. */
export function addApplicationUser(started: Started): Promise<ClientConfig> {
  return addUser(started, 'shop', [...WRITING, ...READING])
}

/** The broker that forwards a send is a super user, and the client must not gain its permissions. */
export async function expectReaderRefused(started: Started): Promise<void> {
  const producer = new Kafka(await addUser(started, 'reader', READING)).producer()
  const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: 'refused' }))
  await producer.connect()
  try {
    await assert.rejects(producer.send({ topic: TOPICS[0], messages }), { type: 'TOPIC_AUTHORIZATION_FAILED' })
  } finally {
    await producer.disconnect()
  }
  const stored = await withRemote(started.operator, readStored)
  assert.ok(!stored.values().some(records => records.values().some(value => value === 'refused')))
}

async function addUser(started: Started, username: string, permissions: readonly Permission[]): Promise<ClientConfig> {
  const password = randomUUID()
  const acls = permissions.map(
    (each): NamedAcl => ({
      ...each,
      principal: `User:${username}`,
      permission: 'ALLOW',
      patternType: 'LITERAL',
      host: '*'
    })
  )
  // The nodes apply these changes in order, so one that accepts the login has the ACLs too.
  await withRemote(started.operator, async remote => {
    await addAcls(remote, acls)
    await setPassword(remote, username, password)
  })
  const config: ClientConfig = { ...started.client, sasl: { mechanism: 'scram-sha-512', username, password } }
  for (const address of config.brokers) {
    await eventually(() => canLogIn({ ...config, brokers: [address] }), Boolean, { what: `a login at ${address}` })
  }
  return config
}

async function canLogIn(config: ClientConfig): Promise<boolean> {
  const admin = new Kafka(config).admin()
  try {
    await admin.connect()
    return true
  } catch {
    return false
  } finally {
    await admin.disconnect()
  }
}
