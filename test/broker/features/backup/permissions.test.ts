// Whoever may look at the store and at mirrors may not therefore restore a cluster, or change a mirror.
import { test } from 'tap'
import { askAny } from '../../../../clients/admin/mirror/requests.ts'
import { verify } from '../../../../clients/admin/store/verify.ts'
import { addAcls } from '../../../../clients/remote/acls.ts'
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
