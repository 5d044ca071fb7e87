// queue() with TLS, SASL and ACLs, and the permissions for a queue in the console.
import { test } from 'tap'
import { Value } from 'typebox/value'
import { Group } from '../../../clients/console/contract/groups.ts'
import { type QueueOptions, queue } from '../../../clients/index.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { ADMIN, allow, startSecured } from '../console/secured-console.ts'
import { QUEUE_SETTINGS } from './stage.ts'

test('a worker needs Read on its topic and group; a redrive with a missing permission sends no records', async t => {
  const { ask, addUser, addAcls, bootstrap, authority } = await startSecured(
    t,
    Object.entries(QUEUE_SETTINGS).map(each => each.join('='))
  )
  const bob = await addUser('bob')
  await ask(ADMIN, 'POST /api/topics', { name: 'orders', partitions: 1 })
  await ask(ADMIN, 'POST /api/topics/orders/records', { value: 'a' })
  const open = (options: Partial<QueueOptions>, password = bob.auth.slice('bob:'.length)) => {
    const properties = {
      'security.protocol': 'SASL_SSL',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.certificates': authority.certificate,
      'sasl.mechanism': 'SCRAM-SHA-512',
      'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="bob" password="${password}";`
    }
    return queue('orders', { group: 'billing', bootstrap, properties, ...options })
  }
  const rejectOne = async (password?: string, options: Partial<QueueOptions> = {}): Promise<void> => {
    for await (const job of open(options, password)) return await job.reject()
  }
  await t.rejects(rejectOne('wrong'), { code: 'ERR_AUTHENTICATION' })
  await t.rejects(rejectOne(), /topic orders: this user lacks/)
  await addAcls(allow('bob', 'DESCRIBE', 'TOPIC', 'orders'))
  await t.rejects(rejectOne(), /group billing: this user lacks/)
  await addAcls(allow('bob', 'READ', 'GROUP', 'billing'))
  await t.rejects(rejectOne(), /lacks the permission READ on the topic/)
  await addAcls(allow('bob', 'READ', 'TOPIC', 'orders'))
  await rejectOne()
  await t.rejects(rejectOne(undefined, { deadLetters: false }), /cannot apply 'deadLetters'.*DESCRIBE_CONFIGS/)
  await t.rejects(rejectOne(undefined, { order: 'key' }), /cannot apply 'order'.*DESCRIBE_CONFIGS on the group/)
  await t.rejects(open({}).add('b'), /lacks the permission WRITE/)

  const sasl = { mechanism: 'scram-sha-512', username: 'bob', password: bob.auth.slice('bob:'.length) } as const
  const likeKafkajs = { brokers: async () => [bootstrap], ssl: { ca: authority.certificate }, sasl }
  const addWith = (changes: QueueOptions, topic = 'orders') => {
    const jobs = queue(topic, { ...likeKafkajs, ...changes })
    return jobs.add('b').finally(() => jobs.close())
  }
  await t.rejects(addWith({}), /lacks the permission WRITE/)
  await t.rejects(addWith({ sasl: { ...sasl, password: 'wrong' } }), { code: 'ERR_AUTHENTICATION' })
  await t.rejects(addWith({ sasl: { ...sasl, password: undefined! } }), /the option sasl.password is missing/)
  await t.rejects(addWith({ sasl: undefined }), /requires authentication .* give the options 'ssl' and 'sasl'/)
  await t.rejects(addWith({ ssl: true }), /ssl.ca must contain the broker's CA certificate/)
  await t.rejects(addWith({ ssl: false }), /the port speaks TLS/)
  await t.rejects(addWith({ ssl: { key: 'none' } }), /the option 'ssl' cannot be used/)
  await addAcls(allow('bob', 'WRITE', 'TOPIC', 'invoices'))
  await t.rejects(addWith({}, 'invoices'), /cannot create topic invoices .*permission CREATE/)
  await addAcls(allow('bob', 'CREATE', 'TOPIC', 'invoices'))
  await addWith({}, 'invoices')
  await addAcls(allow('bob', 'READ', 'TOPIC', 'invoices'))
  await addAcls(allow('bob', 'READ', 'GROUP', 'clerks'))
  const clerk = queue('invoices', { ...likeKafkajs, group: 'clerks' })
  await t.resolves(clerk.run(() => void clerk.close()))
  await ask(ADMIN, 'DELETE /api/groups/clerks')

  const view = async (caller: typeof bob): Promise<Group> =>
    JSON.parse((await ask(caller, 'GET /api/groups/billing')).text)
  await until(async () => (await view(ADMIN)).queue?.deadLetters?.pending || undefined, 'the dead letter')
  t.ok(Value.Check(Group, await view(ADMIN)))
  shows(t, await view(bob), {
    type: 'share',
    settings: null,
    queue: { deadLetters: null, partitions: [{ failed: 1 }] }
  })
  const permissions = [
    allow('bob', 'DESCRIBE_CONFIGS', 'GROUP', 'billing'),
    allow('bob', 'READ', 'TOPIC', 'dlq.billing'),
    allow('bob', 'DESCRIBE', 'GROUP', 'billing.redrive'),
    allow('bob', 'WRITE', 'TOPIC', 'orders'),
    allow('bob', 'READ', 'GROUP', 'billing.redrive')
  ]
  for (const permission of permissions) {
    shows(
      t,
      await ask(bob, 'POST /api/groups/billing/redrive', { confirm: true }),
      { status: 403 },
      `without ${permission.operation}`
    )
    await addAcls(permission)
  }
  const unconfirmed = () => ask(bob, 'POST /api/groups/billing/redrive', {})
  shows(t, await unconfirmed(), { status: 409, text: /Other groups may read orders/ }, 'other groups would be hidden')
  await addAcls(allow('bob', 'DESCRIBE', 'CLUSTER', 'kafka-cluster'))
  await addAcls(allow('bob', 'READ', 'GROUP', 'audit'))
  await rejectOne(undefined, { group: 'audit' })
  await ask(ADMIN, `DELETE /api/acls?${new URLSearchParams({ ...allow('bob', 'READ', 'GROUP', 'audit') })}`)
  shows(t, await unconfirmed(), { status: 409, text: /Other groups may read orders/ }, 'its offsets are hidden')
  await addAcls(allow('bob', 'DESCRIBE', 'GROUP', '*'))
  shows(t, await unconfirmed(), { status: 409, text: /again: audit\. Nothing was sent/ })
  await ask(ADMIN, 'DELETE /api/groups/audit')
  shows(t, await unconfirmed(), { status: 200, text: /"sent":1,/ })
  t.equal((await view(ADMIN)).partitions[0]?.end, 2)

  await t.rejects(rejectOne(undefined, { attempts: 3 }), /cannot apply 'attempts'.*ALTER_CONFIGS on the group/)
  await t.resolves(rejectOne(undefined, { attempts: 5, deadLetters: true }), 'matching settings are not written')
  await t.resolves(open({}).add('b', { delayMs: 60_000 }))
  await t.rejects(open({ group: 'other' }).add('b', { delayMs: 60_000 }), /DESCRIBE_CONFIGS on the group/)

  const eve = await addUser('eve')
  await addAcls(allow('eve', 'DESCRIBE', 'TOPIC', 'orders'))
  await addAcls(allow('eve', 'DESCRIBE', 'GROUP', 'billing'))
  await ask(ADMIN, 'PATCH /api/groups/billing', { settings: { 'moldau.share.order': 'key' } })
  for (const value of ['c', 'd']) await open({}).add(value, { key: 'secret' })
  for await (const job of open({})) {
    await until(async () => (await view(bob)).queue?.blockedKeys.find(each => each.key === '"secret"'), 'the key')
    shows(t, (await view(eve)).queue?.blockedKeys, [{ key: null, backlog: 1 }], 'keys need Read')
    await job.release('secret error', { delayMs: 60_000 })
    break
  }
  const jobs = 'GET /api/groups/billing/jobs?state=backing+off'
  const [failed] = JSON.parse((await ask(bob, jobs)).text).jobs
  shows(t, failed, { lastError: 'secret error' })
  shows(t, JSON.parse((await ask(eve, jobs)).text).jobs, [{ lastError: null, record: null }], 'errors need Read')
  const place = { topic: 'orders', partition: 0, offset: failed.offset }
  shows(t, await ask(eve, 'POST /api/groups/billing/retry', place), { status: 403 })
  shows(t, await ask(bob, 'POST /api/groups/billing/retry', place), { text: '{"isChanged":true}' })
})

test('a worker with only the permissions of a consumer causes no denial', async t => {
  const { ask, addUser, addAcls, bootstrap, authority } = await startSecured(
    t,
    Object.entries(QUEUE_SETTINGS).map(each => each.join('='))
  )
  const { auth } = await addUser('bob')
  await ask(ADMIN, 'POST /api/topics', { name: 'orders', partitions: 1 })
  await ask(ADMIN, 'POST /api/topics/orders/records', { value: 'a' })
  await addAcls(allow('bob', 'READ', 'GROUP', 'billing'), allow('bob', 'READ', 'TOPIC', 'orders'))
  const sasl = { mechanism: 'scram-sha-512', username: 'bob', password: auth.slice('bob:'.length) } as const
  const jobs = queue('orders', { group: 'billing', brokers: [bootstrap], ssl: { ca: authority.certificate }, sasl })
  for await (const job of jobs) {
    await job.accept()
    break
  }
  t.match((await ask(ADMIN, 'GET /metrics')).text, /^moldau_authorization_denials_total 0$/m)
})
