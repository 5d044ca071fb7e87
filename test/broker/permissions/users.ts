// Settings and requests for tests with an authorizer. They use only the protocol, so they also work with Apache Kafka. The
// nodes and the test itself log in as the super user admin; alice and bob have only the permissions that a test gives them.
import assert from 'node:assert/strict'
import { type Connection, connect } from '../../../clients/connection.ts'
import {
  type Acl,
  type AclFilter,
  AclOperation,
  AclPattern,
  AclPermission,
  AclResource,
  CLUSTER_NAME,
  type Operation,
  type ResourceKind,
  WILDCARD
} from '../../../protocol/acls.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { createAcls } from '../../../protocol/messages/create-acls.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { findCoordinator } from '../../../protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../protocol/messages/init-producer-id.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { Uuid } from '../../../protocol/types.ts'
import type { Need } from './sample.ts'

export const PASSWORD = 'test-password'
const JAAS = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="${PASSWORD}" user_admin="${PASSWORD}" user_alice="${PASSWORD}" user_bob="${PASSWORD}";`

export const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }

export const SECURED = {
  ...AUTHORIZER,
  'super.users': 'User:admin',
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'inter.broker.listener.name': 'PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': JAAS,
  'listener.name.controller.plain.sasl.jaas.config': JAAS,
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'group.consumer.assignment.interval.ms': '0',
  'transaction.state.log.num.partitions': '1'
}

export const EVERY_ACL: AclFilter = {
  resourceTypeFilter: AclResource.ANY,
  resourceNameFilter: null,
  patternTypeFilter: AclPattern.ANY,
  principalFilter: null,
  hostFilter: null,
  operation: AclOperation.ANY,
  permissionType: AclPermission.ANY
}
export const UNKNOWN_ID = 'UnknownTopicIdAAAAAAAA'
export const DENY = { permissionType: AclPermission.DENY }

export async function logIn(port: number, user: string): Promise<Connection> {
  const connection = await connect('127.0.0.1', port)
  await connection.send(saslHandshake, 1, { mechanism: 'PLAIN' })
  const response = await connection.send(saslAuthenticate, 2, { authBytes: Buffer.from(`\0${user}\0${PASSWORD}`) })
  assert.equal(response.errorCode, ErrorCode.NONE)
  return connection
}

/** By default, the ACL allows alice an operation on a literal name, from every host. */
export function aclOf(need: Need, name = WILDCARD, more: Partial<Acl> = {}): Acl {
  const [operation, kind] = need.split(' ') as [Operation, ResourceKind]
  return {
    resourceType: AclResource[kind],
    resourceName: kind === 'CLUSTER' ? CLUSTER_NAME : name,
    patternType: AclPattern.LITERAL,
    principal: 'User:alice',
    host: WILDCARD,
    operation: AclOperation[operation],
    permissionType: AclPermission.ALLOW,
    ...more
  }
}

/** Returns the error codes. */
export async function addAcls(admin: Connection, acls: readonly Acl[]): Promise<number[]> {
  const creations = acls.map(each => ({ ...each, resourcePatternType: each.patternType }))
  const { results } = await admin.send(createAcls, 3, { creations })
  return results.map(each => each.errorCode)
}

/** Replaces all ACLs. */
export async function setAcls(admin: Connection, acls: readonly Acl[]): Promise<void> {
  await admin.send(deleteAcls, 3, { filters: [EVERY_ACL] })
  assert.deepEqual(
    await addAcls(admin, acls),
    acls.map(() => ErrorCode.NONE)
  )
}

/** A Produce request with one record for each topic. */
export function oneRecordTo(...names: string[]): RequestDraft<typeof produce> {
  const records = buildBatch({ records: [{ timestamp: Date.now(), key: null, value: Buffer.from('value') }] })
  return {
    acks: -1,
    timeoutMs: 10_000,
    topicData: names.map(name => ({ name, partitionData: [{ index: 0, records }] }))
  }
}

/** Returns the names of all errors in a response, at any depth. */
export function errorsIn(value: unknown): string[] {
  if (value === null || typeof value !== 'object' || Buffer.isBuffer(value)) return []
  return Object.entries(value).flatMap(([key, inner]) =>
    /^(partitionE|e)rrorCode$/.test(key) && inner !== ErrorCode.NONE ? errorName(inner) : errorsIn(inner)
  )
}

/** Creates a topic with a record, a group with an offset, and a transactional id, all called `name`. Returns the id of the
 *  topic. Each request is repeated until its partition or its coordinator is ready on one of the brokers. */
export async function createResources(admins: readonly Connection[], name: string): Promise<Uuid> {
  const send = async <A extends Api>(api: A, version: number, request: RequestDraft<A>): Promise<ResponseOf<A>> => {
    for (let attempt = 0; ; attempt++) {
      const response = await admins[attempt % admins.length]!.send(api, version, request)
      if (errorsIn(response).length === 0) return response
      assert(attempt < 20_000, `${api.name} fails with ${errorsIn(response)}`)
    }
  }
  const created = await send(createTopics, 7, { topics: [{ name, numPartitions: 1, replicationFactor: -1 }] })
  await send(produce, 9, oneRecordTo(name))
  for (const keyType of [0, 1]) await send(findCoordinator, 3, { key: name, keyType })
  await send(offsetCommit, 8, { groupId: name, topics: [{ name, partitions: [{ committedOffset: 1 }] }] })
  await send(initProducerId, 4, { transactionalId: name, transactionTimeoutMs: 60_000 })
  return created.topics[0]?.topicId as Uuid
}
