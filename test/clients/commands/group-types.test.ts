// `moldau group` with consumer, streams and share groups.
import { test } from 'tap'
import { groupFindings } from '../../../clients/operations/checks/groups.ts'
import { checkQueues } from '../../../clients/operations/checks/queues.ts'
import { alterSettings, ofTopic } from '../../../clients/operations/requests/configs.ts'
import { groupInfo } from '../../../clients/operations/requests/groups.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { deleteEach } from '../../../clients/operations/topics.ts'
import { consumerGroupHeartbeat } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { streamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { numbers, QUEUE_SETTINGS, Stage } from '../queue/stage.ts'
import { brokerWith, run } from './command-process.ts'

async function output(broker: { bootstrap: string }, line: string): Promise<string> {
  const { out, err } = await run(broker, ['group', ...line.split(' ')])
  return `${out}${err}`.replace(/ +/g, ' ')
}

/** Joins a group whose name is its type, and waits for the assignment. */
async function join(remote: Remote, groupId: 'consumer' | 'streams'): Promise<void> {
  const member = { groupId, memberId: 'one', memberEpoch: 0, rebalanceTimeoutMs: 60_000 }
  const consumer = { ...member, subscribedTopicNames: ['orders'], topicPartitions: [] }
  const topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: ['orders'] }] }
  const streams = { ...member, topology, processId: 'p', activeTasks: [], standbyTasks: [], warmupTasks: [] }
  await until(async () => {
    if (groupId === 'consumer')
      await remote.toCoordinator(groupId, consumerGroupHeartbeat, consumer, each => each.errorCode)
    else await remote.toCoordinator(groupId, streamsGroupHeartbeat, streams, each => each.errorCode)
    return (await groupInfo(remote, groupId)).members[0]?.partitions[0]
  }, 'an assignment')
}

test('moldau group describe, seek and list work on running consumer groups and streams groups', async t => {
  const settings = { ...QUEUE_SETTINGS, 'group.streams.initial.rebalance.delay.ms': 0 }
  const { broker, remote } = await brokerWith(t, { orders: 1 }, { settings })
  await Stage.use(broker.bootstrap, 'orders', stage => stage.write(numbers(3)))
  for (const type of ['consumer', 'streams'] as const) {
    await join(remote, type)
    const described = await output(broker, `describe ${type} --rebalances`)
    t.match(described, `${type}: ${type} group, Stable, 1 member`)
    t.match(described, 'orders 0 - 3 - - moldau one\n')
    t.match(described, /CAUSE\n.* ms .*one.* joined/)
    if (type === 'streams') t.match(described, 'STANDBY TASKS\nmoldau one 0_0 -')
    t.match(await output(broker, `seek ${type} --to 1`), 'its running member continues there')
  }
  t.match(await output(broker, 'pause consumer'), 'consumer is a consumer group; only queues')
  t.match(await output(broker, 'list'), /consumer \w+ consumer \d 2\nstreams \w+ streams \d 2\n/)
})

test('moldau group configure, describe, redrive, seek and delete work on a share group', async t => {
  const { broker } = await brokerWith(t, {}, { settings: QUEUE_SETTINGS })
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(numbers(6))
    t.match(await output(broker, 'configure orders --dead-letters failed'), "must begin with 'dlq.'")
    t.match(await output(broker, 'configure orders --dead-letters --retry-pause soon'), /soon.*INVALID_CONFIG/)
    t.match(await output(broker, 'configure orders --dead-letters --retry-pause 10m'), 'created topic dlq.orders')
    await stage.take(1, 'reject')
    await stage.finished(5)
    await stage.take(1, 'release', {})
    await stage.take(1)
    for await (const job of stage.queue()) {
      const described = await output(broker, 'describe orders')
      t.match(described, /\norders 0 4 \w+ 2 1 1 1 1 1\ndead letters: 1 in dlq.orders/)
      t.match(described, /orders 0 3 1 in work for \w+ moldau-queue \S+ at 127.0.0.1\norders 0 1 1 delayed, due in/)
      t.match(await output(broker, 'list --type share'), 'orders Stable share 1 4')
      t.match(await output(broker, 'seek orders --to start'), 'has a running member; stop it first')
      await job.accept()
      break
    }
    t.match(await output(broker, 'redrive orders --dry-run'), 'would send 1 record back from dlq.orders')
    t.match(await output(broker, 'redrive orders'), 'sent 1 record back')
    t.match(await output(broker, 'seek orders --to 2'), 'moved orders in 1 partition')
    for await (const job of stage.queue()) {
      t.strictSame([job.text, job.deliveryCount], ['2', 1])
      await deleteEach(stage.remote, ['dlq.orders'])
      await job.reject()
      break
    }
    const finding = await until(async () => (await checkQueues(stage.remote))[0], 'the fault')
    t.match(finding.text, /the dead letters of group orders cannot be written: .*dlq.orders/)
    const deleted = await output(broker, 'delete orders')
    t.match(deleted, /^deleted orders$/m)
    t.match(deleted, /this discards up to 5 unfinished jobs of queue orders/)
  })
})

test('moldau group orders, pauses and resumes a queue, and shows blocked keys and discards', async t => {
  const { broker } = await brokerWith(t, {}, { settings: QUEUE_SETTINGS })
  await Stage.use(broker.bootstrap, 'orders', async stage => {
    await stage.fill(['\x1b', '\x1b', '\x1b'])
    t.equal(
      await output(broker, 'configure orders --order key --no-not-before'),
      'set moldau.share.not.before.enable=false\nset moldau.share.order=key\n'
    )
    const next = stage.worker({ deadLetters: false })
    const job = await next()
    t.strictSame(await checkQueues(stage.remote), [])
    t.match(await output(broker, 'pause orders'), 'paused orders')
    const described = await output(broker, 'describe orders')
    t.match(described, /ordered by key, paused\n.* BLOCKED\norders .* 2\n/)
    t.match(described, 'orders 0 "key \\u001b" 2 0 1 in work')
    await job.reject()
    await alterSettings(stage.remote, ofTopic('orders'), [{ name: 'cleanup.policy', value: 'compact' }], [])
    shows(t, await checkQueues(stage.remote), [
      { text: /paused.* 2 jobs held back/ },
      { text: /discarded 1 failed or deleted job .* offset 0 of orders:0/ },
      { text: /compacted topic orders/ }
    ])
    t.equal(await output(broker, 'resume orders'), 'resumed orders\n')
    t.equal((await next()).offset, 1)
  })
})

test('moldau doctor reports a client that keeps rejoining a consumer group, but not a rolling restart', async t => {
  const changes = (clientOf: (memberId: string) => string) =>
    numbers(7).flatMap(memberId => [clientOf(memberId), null].map(client => ({ group: 'billing', memberId, client })))
  shows(
    t,
    groupFindings(
      [],
      changes(() => 'app')
    ),
    [{ text: /^app left group billing and joined it again 6 times in the last \d+ minutes$/ }]
  )
  shows(
    t,
    groupFindings(
      [],
      changes(memberId => `app ${memberId}`)
    ),
    [{ level: 'ok' }]
  )
})
