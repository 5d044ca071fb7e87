// Tests the content of dead letters, and that a record stays unfinished until its dead letter is written.

import { randomBytes } from 'node:crypto'
import { test } from 'tap'
import { AcknowledgeType } from '../../../../broker/features/shares/window/acknowledge.ts'
import { sharePieces } from '../../../../broker/metrics/shares.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { deleteRecords } from '../../../../protocol/messages/delete-records.ts'
import { shows } from '../../../harness/shows.ts'
import { eventually } from '../../../harness/waiting.ts'
import { COPYING, ENABLE, lettersOf, NAME, queueOf } from './fixture.ts'

const { ACCEPT, RELEASE, REJECT } = AcknowledgeType

test('records that are rejected or reach the delivery limit are copied to a new dead-letter topic', async t => {
  const { world, worker, view } = await queueOf(
    t,
    { ...COPYING, 'share.delivery.count.limit': '2' },
    'errors.deadletterqueue.auto.create.topics.enable=true'
  )
  await world.set(ResourceType.TOPIC, 'jobs', 'retention.ms', '-1')
  const a = await worker('a')
  const headers = ['trace', '__dlq.errors.group'].map(key => ({ key, value: Buffer.from('old') }))
  await world.produce('jobs', [{ key: 'k', value: 'rejected', headers }, { value: 'exhausted' }], {
    compression: 'lz4'
  })
  await a.take()
  await a.acknowledge(0, 0, REJECT)
  t.equal(await a.take(a.acknowledging(1, 1, RELEASE)), '1-1#2')
  t.equal(await a.take(a.acknowledging(1, 1, RELEASE)), '')
  shows(t, await eventually(view, each => each.startOffset === 2), { rejected: 1, exhausted: 1, deadLettered: 2 })
  t.equal(world.broker.services.metadata.topicConfigs('dlq.jobs').get('retention.ms'), '-1')
  const letters = await lettersOf(world)
  t.strictSame(
    letters[0]?.headers.filter(each => String(each.value) === 'old').map(each => each.key),
    ['trace']
  )
  t.strictSame(
    letters.map(({ key, value }) => `${key} ${value}`),
    ['k rejected', 'null exhausted']
  )
  t.strictSame(
    letters[1]?.headers.map(({ key, value }) => `${key}=${value}`),
    [
      'topic=jobs',
      'partition=0',
      'offset=1',
      'group=billing',
      'delivery.count=2',
      'message=Offset delivery count exceeded the threshold.'
    ].map(each => `__dlq.errors.${each}`)
  )
})

test('a record stays pending while its dead letter cannot be written, and later records are delivered', async t => {
  const { world, worker, view, add, set, shares } = await queueOf(
    t,
    {
      [NAME]: 'failed',
      'share.partition.max.record.locks': '100'
    },
    'errors.deadletterqueue.topic.name.prefix=dlq.j'
  )
  const untilFault = (reason: RegExp) => eventually(view, each => reason.test(each.deadLetterFault))
  const metrics = async () => (await view()) && [...sharePieces({ shares })].join('')
  const a = await worker('a')
  await add(100)
  await add(100)
  t.equal(await a.take(), '0-99#1')
  await a.acknowledge(1, 99, ACCEPT)
  await a.acknowledge(0, 0, REJECT)
  shows(t, await untilFault(/must begin with "dlq.j"/), { startOffset: 0, ranges: [{ cause: 'rejected' }] })
  t.equal(await a.take(), '100-199#1')
  world.clock.advance(1000)
  const text = await eventually(metrics, each => /failures_total\{.*\} 2/.test(each))
  t.match(text, 'moldau_share_records{consumergroup="billing",topic="jobs",partition="0",state="archiving"} 1\n')
  t.match(text, 'event="accepted"} 99\n')
  await set(NAME, 'dlq.jobs')
  await untilFault(/does not exist/)
  await world.create('dlq.jobs', { 'cleanup.policy': 'compact' })
  await untilFault(/needs errors/)
  await world.set(ResourceType.TOPIC, 'dlq.jobs', ENABLE, 'true')
  shows(
    t,
    await eventually(view, each => !each.deadLetterFault.includes(ENABLE)),
    { archiving: 1, deadLetterFault: /key|record/i },
    'a compacted topic refuses a letter without a key'
  )
  await world.set(ResourceType.TOPIC, 'dlq.jobs', 'cleanup.policy', 'delete')
  t.equal((await eventually(view, each => each.startOffset === 100)).deadLetterFault, '')
  t.strictSame(
    (await lettersOf(world)).map(each => each.value),
    [null]
  )
  t.equal(world.lines.filter(each => each.msg === 'dead-letters-not-written').length, 1)
})

test('an oversized dead letter is written without the copy of its record', async t => {
  const { world, worker, view } = await queueOf(t, COPYING)
  await world.create('dlq.jobs', { [ENABLE]: 'true', 'max.message.bytes': '1000' })
  const a = await worker('a')
  await world.produce(
    'jobs',
    [randomBytes(2000), randomBytes(9000), Buffer.alloc(5000), 'small'].map(value => ({ value }))
  )
  await a.take()
  await a.acknowledge(0, 3, REJECT)
  shows(t, await eventually(view, each => each.startOffset === 4), { deadLettered: 4, deadLetterFault: '' })
  t.strictSame(
    (await lettersOf(world)).map(each => each.value?.length ?? each.headers.at(-1)?.key),
    ['moldau.omitted.bytes', 'moldau.omitted.bytes', 5000, 5]
  )
})

test('records that a group gives up are logged once a minute, and all are counted', async t => {
  const { world, worker, view, add, admin, shares } = await queueOf(t, { 'share.delivery.count.limit': '2' })
  const a = await worker('a')
  for (const offset of [0, 1, 2]) {
    await add(1)
    await a.take()
    t.equal(await a.take(a.acknowledging(offset, offset, RELEASE)), `${offset}-${offset}#2`)
    await a.acknowledge(offset, offset, RELEASE)
  }
  await add(5)
  const topics = [{ name: 'jobs', partitions: [{ partitionIndex: 0, offset: 7 }] }]
  await admin.send(deleteRecords, 2, { topics, timeoutMs: 10_000 })
  await eventually(view, each => each.startOffset === 7)
  const logged = (event: string, ...fields: string[]) =>
    world.lines.filter(each => each.msg === event).map(line => fields.map(name => Reflect.get(line, name)))
  t.strictSame(logged('share-records-archived', 'groupId', 'topic', 'offsets', 'deadLetterTopic'), [
    ['billing', 'jobs', ['0-0'], null]
  ])
  t.strictSame(logged('share-records-deleted', 'records', 'logStartOffset'), [[4, 7]])
  t.strictSame([...sharePieces({ shares })].join('').match(/^moldau_share_archived.*/gm), [
    'moldau_share_archived_records_total{cause="exhausted"} 3',
    'moldau_share_archived_records_total{cause="deleted"} 4'
  ])
})
