// Tests requests about security, quotas and transactions on a broker that uses none of these features. For every
// request version, the broker must respond as Apache Kafka does without these features.
import { test } from 'tap'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { onDescribeClientQuotas } from '../../../broker/handlers/security/quotas.ts'
import { onDescribeUserScramCredentials } from '../../../broker/handlers/security/users.ts'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { alterReplicaLogDirs } from '../../../protocol/messages/alter-replica-log-dirs.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { createAcls } from '../../../protocol/messages/create-acls.ts'
import { createDelegationToken } from '../../../protocol/messages/create-delegation-token.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { describeAcls } from '../../../protocol/messages/describe-acls.ts'
import { describeClientQuotas } from '../../../protocol/messages/describe-client-quotas.ts'
import { describeDelegationToken } from '../../../protocol/messages/describe-delegation-token.ts'
import { describeTransactions } from '../../../protocol/messages/describe-transactions.ts'
import { describeUserScramCredentials } from '../../../protocol/messages/describe-user-scram-credentials.ts'
import { expireDelegationToken } from '../../../protocol/messages/expire-delegation-token.ts'
import { listTransactions } from '../../../protocol/messages/list-transactions.ts'
import { renewDelegationToken } from '../../../protocol/messages/renew-delegation-token.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import type { Api, RequestDraft } from '../../../protocol/schema.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { shows } from '../../harness/shows.ts'
import { worldOf } from '../broker-fixture.ts'

const LEVEL = 30
const NO_PLACE = '/somewhere/else'

test('a broker without security refuses requests about ACLs, delegation tokens and SASL', async t => {
  const client = await (await worldOf(t)).client()
  const everywhere = async <A extends Api>(api: A, request: RequestDraft<A>, expected: object) => {
    for (let version = api.versions[0]; version <= api.versions[1]; version++) {
      shows(t, await client.send(api, version, request), expected, `${api.name} ${version}`)
    }
  }
  const disabled = { errorCode: ErrorCode.SECURITY_DISABLED, errorMessage: /no authorizer/ }
  await everywhere(describeAcls, { resourceTypeFilter: 1, operation: 1, permissionType: 1 }, disabled)
  const acl = { resourceType: 2, resourceName: 'orders', principal: 'User:ann', host: '*', operation: 3 }
  await everywhere(createAcls, { creations: [acl, acl] }, { results: [disabled, disabled] })
  await everywhere(deleteAcls, { filters: [{ operation: 1 }] }, { filterResults: [disabled] })
  const notAllowed = { errorCode: ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED }
  const owner = { principalType: 'User', principalName: 'ANONYMOUS' }
  await everywhere(createDelegationToken, { maxLifetimeMs: -1 }, { ...notAllowed, ...owner, issueTimestampMs: -1 })
  await everywhere(renewDelegationToken, {}, { ...notAllowed, expiryTimestampMs: -1 })
  await everywhere(expireDelegationToken, {}, notAllowed)
  await everywhere(describeDelegationToken, { owners: null }, { ...notAllowed, tokens: [] })
  await everywhere(saslHandshake, { mechanism: 'PLAIN' }, { errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] })
  await everywhere(saslAuthenticate, {}, { errorCode: ErrorCode.ILLEGAL_SASL_STATE, errorMessage: /does not use SASL/ })
})

test('a broker that has never had a transaction lists no transactions, and cannot describe any', async t => {
  const world = await worldOf(t)
  const client = await world.client()
  for (const version of [0, 1, 2]) {
    const response = await client.send(listTransactions, version, { stateFilters: ['Ongoing', 'Lost'] })
    shows(t, response, { errorCode: 0, unknownStateFilters: ['Lost'], transactionStates: [] })
  }
  const list = (transactionalIdPattern: string) => client.send(listTransactions, 2, { transactionalIdPattern })
  t.equal((await list('(?i)shop-(?P<part>\\d+)')).errorCode, 0)
  t.equal((await list('shop-(')).errorCode, ErrorCode.INVALID_REGULAR_EXPRESSION)
  const { transactionStates } = await client.send(describeTransactions, 0, { transactionalIds: ['a', ''] })
  const unknown = { errorCode: ErrorCode.NOT_COORDINATOR }
  shows(t, transactionStates, [
    { ...unknown, transactionalId: 'a' },
    { errorCode: ErrorCode.INVALID_REQUEST, transactionalId: '' }
  ])
})

test('with a single log directory, AlterReplicaLogDirs accepts only that directory', async t => {
  const world = await worldOf(t)
  const client = await world.client()
  await world.create('orders')
  const topics = [{ name: 'orders', partitions: [0, 1] }]
  for (const version of [1, 2]) {
    const move = async (path: string) => {
      const { results } = await client.send(alterReplicaLogDirs, version, { dirs: [{ path, topics }] })
      t.equal(results[0]?.topicName, 'orders')
      return results[0]?.partitions.map(each => each.errorCode)
    }
    t.strictSame(await move(world.broker.services.catalog.directory), [0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
    t.strictSame(await move(NO_PLACE), [ErrorCode.LOG_DIR_NOT_FOUND, ErrorCode.LOG_DIR_NOT_FOUND])
  }
})

test('a client that expects another broker or cluster at this address gets REBOOTSTRAP_REQUIRED', async t => {
  const world = await worldOf(t)
  const client = await world.client()
  const { broker } = world
  const ask = async (clusterId: string | null, nodeId: number) => {
    const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
    const { errorCode, apiKeys } = await client.send(apiVersions, 5, { ...software, clusterId, nodeId })
    t.equal(apiKeys.length > 0, errorCode === 0)
    return errorCode
  }
  t.equal(await ask(null, -1), 0)
  t.equal(await ask(broker.clusterId, 1), 0)
  t.equal(await ask(broker.clusterId, 2), ErrorCode.REBOOTSTRAP_REQUIRED)
  t.equal(await ask('another', 1), ErrorCode.REBOOTSTRAP_REQUIRED)
  t.equal(await ask('another', -1), ErrorCode.INVALID_REQUEST)
  t.equal(await ask(null, 1), ErrorCode.INVALID_REQUEST)
})

/** Returns services whose metadata was written by Kafka. The metadata contains two credentials of one user, and quotas
 *  for three entities. */
function movedIn(): Services {
  const image = new MetadataImage()
  const secret = { salt: Buffer.from('a'), storedKey: Buffer.from('b'), serverKey: Buffer.from('c') }
  for (const [mechanism, iterations] of [
    [1, 4096],
    [2, 8192]
  ] as const) {
    image.apply(recordAt(LEVEL, 'UserScramCredentialRecord', { name: 'ann', mechanism, iterations, ...secret }))
  }
  const quota = (value: number, ...entity: [string, string | null][]) =>
    recordAt(LEVEL, 'ClientQuotaRecord', {
      key: 'producer_byte_rate',
      value,
      remove: false,
      entity: entity.map(([entityType, entityName]) => ({ entityType, entityName }))
    })
  image.apply(quota(1, ['user', 'ann']))
  image.apply(quota(2, ['user', null]))
  image.apply(quota(3, ['user', 'ann'], ['client-id', 'shop']))
  return { metadata: { image } } as unknown as Services
}
const context = { apiVersion: 1, listener: 'broker' } as RequestContext

test('DescribeClientQuotas returns the stored quotas that match the filter', async t => {
  const world = await worldOf(t)
  const client = await world.client()
  for (const version of [0, 1])
    shows(t, await client.send(describeClientQuotas, version, {}), { errorCode: 0, entries: [] })

  const services = movedIn()
  const find = async (components: [string, number, string | null][], strict = false) => {
    const asked = components.map(([entityType, matchType, match]) => ({ entityType, matchType, match }))
    const response = await onDescribeClientQuotas.handle({ components: asked, strict }, context, services)
    return response?.errorCode === 0 ? response.entries?.map(each => each.values?.[0]?.value) : response?.errorCode
  }
  t.strictSame(await find([]), [1, 2, 3])
  t.strictSame(await find([['user', 0, 'ann']]), [1, 3])
  t.strictSame(await find([['user', 0, 'ann']], true), [1])
  t.strictSame(await find([['user', 1, null]]), [2])
  t.strictSame(await find([['user', 2, null]]), [1, 2, 3])
  t.strictSame(await find([['client-id', 2, null]]), [3])
  t.strictSame(await find([['ip', 2, null]]), [])
  const invalid: [string, number, string | null][][] = [
    [['', 2, null]],
    [['user', 3, null]],
    [['user', 0, null]],
    [['user', 1, 'ann']],
    [
      ['user', 2, null],
      ['user', 1, null]
    ],
    [
      ['user', 2, null],
      ['ip', 2, null]
    ]
  ]
  for (const components of invalid) t.equal(await find(components), ErrorCode.INVALID_REQUEST, components.join(' '))
  t.equal(await find([['team', 2, null]]), ErrorCode.UNSUPPORTED_VERSION)
})

test('DescribeUserScramCredentials lists the stored credentials, but does not return their secrets', async t => {
  const world = await worldOf(t)
  shows(t, await (await world.client()).send(describeUserScramCredentials, 0, { users: null }), {
    errorCode: 0,
    results: []
  })
  const services = movedIn()
  const describe = async (names: string[] | null) => {
    const response = await onDescribeUserScramCredentials.handle(
      { users: names === null ? null : names.map(name => ({ name })), wantsSalts: false },
      context,
      services
    )
    return response?.results
  }
  const credentialInfos = [
    { mechanism: 1, iterations: 4096 },
    { mechanism: 2, iterations: 8192 }
  ]
  const ann = { user: 'ann', errorCode: 0, credentialInfos }
  t.strictSame(await describe(null), [ann])
  t.strictSame(await describe([]), [ann])
  shows(t, await describe(['bob', 'ann', 'carl', 'carl']), [
    { user: 'bob', errorCode: ErrorCode.RESOURCE_NOT_FOUND },
    ann,
    { user: 'carl', errorCode: ErrorCode.DUPLICATE_RESOURCE }
  ])
})
