// CreateAcls, DescribeAcls and DeleteAcls.
import { test } from 'tap'
import { systemRandom } from '../../../broker/runtime/clock.ts'
import type { Connection } from '../../../clients/connection.ts'
import type { Acl } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { deleteAcls } from '../../../protocol/messages/delete-acls.ts'
import { describeAcls } from '../../../protocol/messages/describe-acls.ts'
import { creationSteps, decideCreateAcls } from '../../../replication/controller/security/acls.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { shows } from '../../harness/shows.ts'
import { FILTERS, INVALID_ACLS, STORED_ACLS } from './acl-cases.ts'
import { securedCluster } from './fixture.ts'
import { aclOf, addAcls, DENY, EVERY_ACL, errorsIn, setAcls } from './users.ts'

async function described(connection: Connection, filter = EVERY_ACL): Promise<Acl[]> {
  const { resources } = await connection.send(describeAcls, 3, filter)
  return resources.flatMap(({ acls, ...resource }) => acls.map(each => ({ ...resource, ...each })))
}

test('DescribeAcls and DeleteAcls filters match the same ACLs, and all brokers see a change at once', async t => {
  const { admin, onEachBroker } = await securedCluster(t, 3)
  const admins = await onEachBroker('admin')
  for (const [fields, positions] of FILTERS) {
    const filter = { ...EVERY_ACL, ...fields }
    const matching = STORED_ACLS.filter((_, at) => positions.includes(at))
    await setAcls(admin, STORED_ACLS)
    for (const each of admins) t.strictSame(await described(each, filter), matching, JSON.stringify(fields))
    const { filterResults } = await admin.send(deleteAcls, 3, { filters: [filter, filter] })
    shows(t, filterResults, [{ matchingAcls: matching }, { matchingAcls: matching }])
    for (const each of admins)
      t.strictSame(
        await described(each),
        STORED_ACLS.filter(acl => !matching.includes(acl))
      )
  }
})

test('an invalid ACL or filter does not fail other entries of the request; duplicates are stored once', async t => {
  const { admin } = await securedCluster(t)
  const valid = aclOf('READ TOPIC')
  t.strictSame(await addAcls(admin, [valid, ...INVALID_ACLS, valid]), [
    0,
    ...INVALID_ACLS.map(() => ErrorCode.INVALID_REQUEST),
    0
  ])
  t.strictSame(await addAcls(admin, [valid]), [0])
  const filter = { ...EVERY_ACL, operation: 0 }
  t.strictSame(errorsIn(await admin.send(describeAcls, 3, filter)), ['INVALID_REQUEST'])
  t.strictSame(errorsIn(await admin.send(deleteAcls, 3, { filters: [filter] })), ['INVALID_REQUEST'])
  t.strictSame(await described(admin), [valid])
})

test('an ACL request that is too large changes no ACL', async t => {
  const { admin, active } = await securedCluster(t)
  const acls = Array.from({ length: 10_001 }, (_, at) => aclOf('READ TOPIC', `topic-${at}`))
  const long = acls.slice(0, 100).map(each => ({ ...each, principal: 'User:'.padEnd(30_000, 'x') }))
  t.notOk((await addAcls(admin, acls)).includes(ErrorCode.NONE), 'too many ACLs')
  t.notOk((await addAcls(admin, long)).includes(ErrorCode.NONE), 'too many bytes')
  t.equal(active.metadata.image.acls.size, 0)
  await addAcls(admin, acls.slice(1))
  await addAcls(admin, acls.slice(0, 1))
  for (const filters of [[EVERY_ACL], new Array(1000).fill({ ...EVERY_ACL, hostFilter: 'other' })]) {
    t.equal(errorsIn(await admin.send(deleteAcls, 3, { filters })).length, filters.length)
  }
  t.equal(active.metadata.image.acls.size, 10_001)
  await admin.send(deleteAcls, 3, {
    filters: acls.slice(1).map(each => ({ ...EVERY_ACL, resourceNameFilter: each.resourceName }))
  })
  t.equal(active.metadata.image.acls.size, 1, 'one filter for each ACL is not too much')
})

test('an ACL for a range of IP addresses needs metadata.version 4.4-IV1', async t => {
  const image = new MetadataImage()
  const codes = [31, 32].map(level => {
    image.features.set('metadata.version', level)
    return decideCreateAcls(image, [aclOf('READ TOPIC', 'a', { host: '10.0.0.0/8' })], { random: systemRandom })
      .response[0]?.errorCode
  })
  t.strictSame(codes, [ErrorCode.UNSUPPORTED_VERSION, ErrorCode.NONE])
})

test('a large number of ACLs is created in several batches, with the DENY ACLs first', async t => {
  const exception = aclOf('READ TOPIC', 'secret', DENY)
  const steps = creationSteps([...new Array(500).fill(aclOf('READ TOPIC')), exception])
  t.strictSame(
    steps.map(each => each.length),
    [250, 250, 1]
  )
  t.equal(steps[0]?.[0], exception)
})
