// moldau restore and moldau store verify, as people run them, and the permissions that they need.
import { rmSync } from 'node:fs'
import { test } from 'tap'
import { addAcls } from '../../../../clients/operations/requests/acls.ts'
import { run } from '../../../clients/commands/command-process.ts'
import { longOnly } from '../../../form.ts'
import { Bucket, Site, TIERED } from './fixture.ts'

const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true
}

test(
  'the commands print, exit and refuse as documented, also if the restored ACLs lock their user out',
  longOnly,
  async t => {
    const bucket = new Bucket()
    const old = await Site.start(t, bucket, { ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' })
    await old.create('orders', TIERED)
    await old.write('orders', 'a=1')
    const rule = { resourceType: 'CLUSTER', patternType: 'LITERAL', resourceName: 'kafka-cluster', host: '*' } as const
    const operations = ['CLUSTER_ACTION', 'DESCRIBE_CONFIGS', 'ALTER'] as const
    await addAcls(
      old.remote,
      operations.map(operation => ({ ...rule, principal: 'User:*', permission: 'ALLOW', operation }))
    )
    await old.backedUp()
    await old.lose()
    const site = await Site.start(t, bucket, AUTHORIZER)
    const moldau = (...words: string[]) => run(site.cluster, words)
    const restore = (...flags: string[]) => moldau('restore', '--from', bucket.url, '--take-over', ...flags)

    const [wrong, preview] = await Promise.all([moldau('restore', '--from', 'bucket'), restore('--dry-run')])
    t.strictSame([wrong.code, preview.code, preview.err], [2, 0, 'nothing was changed\n'])
    t.match(wrong.err, /--from needs s3:\/\/BUCKET\/PREFIX or file:\/\/\/DIRECTORY/)
    t.match(
      preview.out,
      /ago: 1 topic, 0 groups, 0 users, 3 ACLs, 0 quotas\nTOPIC .*\norders +0 +tiered +0 +1 +70 B +\d{4}-\S+Z +0\n$/
    )
    t.equal(site.services.metadata.image.topicsByName.size, 0)
    const restored = await restore('-o', 'json')
    const { isChanged, state, mode } = JSON.parse(restored.out)
    t.strictSame([restored.code, isChanged, state, mode], [0, true, 'finished', 'take-over'])

    await site.backedUp()
    rmSync(bucket.path(bucket.keys('topics/')[0]!))
    const [again, verified] = await Promise.all([restore(), moldau('store', 'verify')])
    t.strictSame([again.code, verified.code], [1, 1])
    t.match(again.err, /lacks one of the permissions ALTER, ALTER_CONFIGS, DESCRIBE_CONFIGS and CREATE on the cluster/)
    t.match(
      verified.out,
      /: 1 segment of 1 partition, 70 B\n.*\norders-0: topics\/\S+ in \S+ is missing\n\d problems?\n$/s
    )
  }
)
