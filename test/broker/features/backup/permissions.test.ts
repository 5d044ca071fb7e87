// Whoever may look at the store and at mirrors may not therefore restore a cluster, or change a mirror. A restore does
// not open records that were protected.
import { test } from 'tap'
import { loadConfig } from '../../../../broker/config/config.ts'
import { openingRefusal } from '../../../../broker/features/backup/restore/restore.ts'
import { askAny } from '../../../../clients/operations/mirror/requests.ts'
import { addAcls } from '../../../../clients/operations/requests/acls.ts'
import { verify } from '../../../../clients/operations/store/verify.ts'
import { Bucket, Site } from './fixture.ts'

const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true
}

test('the permissions to describe the cluster are enough to verify and to list mirrors, and for no change', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, AUTHORIZER)
  const rule = { resourceType: 'CLUSTER', patternType: 'LITERAL', resourceName: 'kafka-cluster', host: '*' } as const
  const operations = ['CLUSTER_ACTION', 'DESCRIBE', 'DESCRIBE_CONFIGS'] as const
  await addAcls(
    site.remote,
    operations.map(operation => ({ ...rule, principal: 'User:*', permission: 'ALLOW', operation }))
  )
  await site.backedUp()
  t.strictSame((await verify(site.remote, false)).problems, [])
  t.strictSame((await askAny(site.remote, { action: 'status', name: null })).mirrors, [])
  await t.rejects(site.restore(bucket), /lacks one of the permissions/)
  await t.rejects(
    askAny(site.remote, { action: 'delete', name: 'm', deletesTopics: true }),
    /lacks one of the permissions/
  )
})

test('a secured backup is restored only on brokers with the same protections, unless they allow the loss', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, AUTHORIZER)
  await site.create('payroll')
  await site.backedUp()
  const open = await Site.start(t, new Bucket())
  await t.rejects(open.restore(bucket), /secured with ACLs .* moldau\.allow\.unsecured=true/)
  t.equal(open.services.metadata.image.topicsByName.has('payroll'), false)
  for (const settings of [AUTHORIZER, { 'moldau.allow.unsecured': true }]) {
    const target = await Site.start(t, new Bucket(), settings)
    await target.restore(bucket)
    t.ok(target.services.metadata.image.topicsByName.has('payroll'))
  }
})

test('in a backup that does not record its protections, users and ACLs show them', async t => {
  const refusalOf = (cluster: object, ...set: string[]) =>
    openingRefusal({ users: [], acls: [], ...cluster }, loadConfig({ set }).config)
  const sasl = 'listeners=SASL_PLAINTEXT://:9092'
  t.equal(refusalOf({}), null)
  t.match(refusalOf({ users: [{}] }), /secured with authentication/)
  t.equal(refusalOf({ users: [{}] }, sasl), null)
  t.match(refusalOf({ users: [{}], acls: [{}] }, sasl), /secured with ACLs/)
  t.match(refusalOf({ protections: { logins: true, authorizer: false } }), /secured with authentication/)
  t.equal(refusalOf({ users: [{}], acls: [{}], protections: { logins: false, authorizer: false } }), null)
})
